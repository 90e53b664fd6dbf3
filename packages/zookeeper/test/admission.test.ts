/** The limits of connections, and how often they are reported. */
import { Socket } from 'node:net'
import { expect, test } from 'vitest'
import { Admission } from '../src/endpoint/admission.ts'
import { defaultEndpointLimits, type EndpointLimits } from '../src/endpoint/endpoint-limits.ts'

/** An address of `undefined` is that of a client on a socket file. */
function socketFrom(remoteAddress: string | undefined): Socket {
  return Object.defineProperty(new Socket(), 'remoteAddress', { value: remoteAddress })
}

function limited(limits: Partial<EndpointLimits>) {
  const now = { ms: 0 }
  const reasons: string[] = []
  const admission = new Admission(
    { ...defaultEndpointLimits, ...limits },
    {
      clock: {
        nowMs: () => now.ms,
        wallMs: () => now.ms,
        after: () => () => undefined,
        soon: () => undefined,
      },
      onClientRefused: (_address, reason) => reasons.push(reason),
    },
  )
  return { now, reasons, admits: (address?: string) => admission.admit(socketFrom(address)) }
}

test('a limit that stays reached is reported once a minute', () => {
  const { now, reasons, admits } = limited({ maxAddressConnections: 1 })
  const admitted = ['10.0.0.1', '::ffff:10.0.0.1', '10.0.0.1'].map((address) => admits(address))
  expect(admitted).toEqual([true, false, false])
  now.ms = 59_999
  admits('10.0.0.1')
  expect(reasons).toHaveLength(1)
  now.ms = 60_000
  admits('10.0.0.1')
  expect(reasons).toHaveLength(2)
})

test('clients of a socket file do not count as one address', () => {
  const { admits } = limited({ maxAddressConnections: 1 })

  expect([admits(), admits(), admits('10.0.0.1')]).toEqual([true, true, true])
})

test.each([
  [{ maxConnections: 1 }, 'its limit of connections, 1;'],
  [{ maxConnectionsPerSecond: 1 }, 'more than 1 new connections per second'],
])('the limit %j is named when it is reached', (limits, text) => {
  const { reasons, admits } = limited(limits)

  expect([admits(), admits()]).toEqual([true, false])
  expect(reasons).toEqual([expect.stringContaining(text)])
})
