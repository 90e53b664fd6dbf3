/** How a peer tries to reach others. */
import { expect, onTestFinished, test } from 'vitest'
import { Recorder } from '../suite.ts'
import { TcpHarness } from './tcp-harness.ts'

test('a peer is dialled at each of its addresses, with each secret', async () => {
  const harness = new TcpHarness()
  onTestFinished(() => harness.close())
  const identity = { ensembleId: 0, configuration: null }
  const [secret, newer] = ['a secret', 'a newer secret'].map((text) => Buffer.from(text))
  const heard = new Recorder()
  const one = await harness.open(
    { identity: { id: 1, ...identity }, secret: secret! },
    new Recorder(),
  )
  // Nobody listens at the first one.
  const peers = [1, one.port].map((port) => ({ id: 1, host: '127.0.0.1', port }))

  // If address and secret changed together, the second address would only be tried with the newer secret.
  await harness.open({ identity: { id: 2, ...identity }, peers, secret: [secret!, newer!] }, heard)

  await heard.until(() => heard.linked(1))
  expect(heard.upCount(1)).toBe(1)
})

test('a peer that cannot be reached is reported with its address and the error of the system', async () => {
  const harness = new TcpHarness()
  onTestFinished(() => harness.close())
  const heard = new Recorder()
  const identity = { id: 1, ensembleId: 0, configuration: null }

  await harness.open({ identity, peers: [{ id: 2, host: '127.0.0.1', port: 1 }] }, heard)

  await heard.until(() => heard.refusals().length > 0)
  expect(heard.refusals()[0]).toMatchObject({ code: 'UNREACHABLE', by: 'us', peer: 2 })
  expect(heard.refusals()[0]?.reason).toBe(
    'peer 2 (127.0.0.1:1) cannot be reached: ECONNREFUSED, nothing listens there; it has crashed or stopped, or is still starting. If that lasts, restart or replace it, and check its address',
  )
})
