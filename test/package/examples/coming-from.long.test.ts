/** The examples of docs/start/coming-from-redis.md. */
import { join, Lock } from 'conclave/recipes'
import { ensemble } from 'conclave/testing'
import { expect, test } from 'vitest'

test('a lock gives its function a signal and a token, also with the layout of Curator', async () => {
  await using group = await ensemble()
  const session = await group.peer(1).session()
  const app = await join(group.peer(1), '/shop', { clock: group.clock })
  const tokens: bigint[] = []
  const pay = (signal: AbortSignal, token: bigint): void => {
    signal.throwIfAborted()
    tokens.push(token)
  }

  await app.lock('invoice/7', ({ signal, token }) => pay(signal, token), { timeoutMs: 5_000 })
  const lock = new Lock(session, '/locks/invoices', { layout: 'curator' })
  await lock.run(({ signal, token }) => pay(signal, token))

  const [first = 0n, second = 0n] = tokens
  expect(first).toBeGreaterThan(0n)
  expect(second).toBeGreaterThan(0n)
})

test('a job runs at its scheduled time', async () => {
  await using group = await ensemble()
  const app = await join(group.peer(1), '/shop', { clock: group.clock })
  const times: Date[] = []
  const report = (at: Date): void => void times.push(at)

  app.schedule('report', '* * * * *', ({ plannedAt }) => report(plannedAt))
  await group.until(() => times.length === 1)

  expect(times[0]?.getUTCSeconds()).toBe(0)
})
