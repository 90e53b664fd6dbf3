/** The client's sockets: host names with several addresses, and the order of reading and writing. */
import { once } from 'node:events'
import { connect, createServer, type AddressInfo, type LookupFunction, type Socket } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { AddressTurns } from '../../src/client/address-turns.ts'
import { socketDial } from '../../src/client/sockets.ts'

const lookupOf =
  (...addresses: string[]): LookupFunction =>
  (_host, _options, callback) => {
    const found = addresses.map((address) => ({ address, family: address.includes(':') ? 6 : 4 }))
    callback(null, found)
  }

function addressesOf(turns: AddressTurns, all: boolean): unknown {
  let found: unknown
  turns.next().lookup?.('zoo', { all }, (_error, addresses) => {
    found = Array.isArray(addresses) ? addresses.map(({ address }) => address).join(' ') : addresses
  })
  return found
}

test('each connection to a name begins with its next address', () => {
  const turns = new AddressTurns(lookupOf('10.0.0.1', '10.0.0.2', '10.0.0.3'))

  expect(addressesOf(turns, true)).toBe('10.0.0.1 10.0.0.2 10.0.0.3')
  expect(addressesOf(turns, true)).toBe('10.0.0.2 10.0.0.3 10.0.0.1')
  expect(addressesOf(turns, false)).toBe('10.0.0.3')
  expect(addressesOf(turns, false)).toBe('10.0.0.1')
})

test('an address has more time in each attempt, until a connection opens', () => {
  const turns = new AddressTurns(lookupOf('10.0.0.1'))
  const times = Array.from({ length: 5 }, () => turns.next().autoSelectFamilyAttemptTimeout)

  expect(times).toEqual([250, 500, 1_000, 2_000, 2_000])
  turns.onOpen()
  expect(turns.next().autoSelectFamilyAttemptTimeout).toBe(250)
})

test('a connection that fails at all addresses of a name reports why for each', async () => {
  const server = createServer()
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  const { port } = server.address() as AddressInfo
  await new Promise((resolve) => server.close(resolve))

  const why = await new Promise<string>((resolve) => {
    const listener = { onOpen: () => undefined, onData: () => undefined, onClosed: resolve }
    socketDial(undefined, lookupOf('127.0.0.1', '::1'))({ host: 'zoo', port }, listener)
  })

  expect(why).toMatch(/ECONNREFUSED 127\.0\.0\.1:\d+, .*::1/)
})

test('a write directly after a reply does not lose the last message of a replica that has closed', async () => {
  const server = createServer({ noDelay: true }).listen(0, '127.0.0.1')
  onTestFinished(() => void server.close())
  await once(server, 'listening')
  const socket = connect((server.address() as AddressInfo).port, '127.0.0.1')
  const [replica] = (await once(server, 'connection')) as [Socket]
  const received: string[] = []

  await new Promise((onClosed) => {
    const onData = (chunk: Buffer): void => {
      if (received.push(String(chunk)) > 1) return
      // A request that the replica has not read turns its close into a reset.
      socket.write('unread')
      replica.write('dismissal')
      replica.destroy()
      wire.write(Buffer.from('request'))
    }
    const onOpen = (): void => void replica.write('reply')
    const wire = socketDial(undefined)(
      { host: '127.0.0.1', port: 0, socket, onAnnouncement: () => undefined },
      { onOpen, onData, onClosed },
    )
  })

  expect(received).toEqual(['reply', 'dismissal'])
})
