/**
 * This workload takes numbers from a counter, stores a random value under each, and reads the counter. Its only lock is a new one,
 * because a lock outlasts its owner.
 */
import { randomUUID } from 'node:crypto'
import type { App } from 'conclave/recipes'
import { nowMs } from '../../../../support/processes/waiting.ts'
import { keepCalling, report, reportCount } from './calls.ts'

export function orders(app: App) {
  const [counter, stored] = [app.counter('orders'), app.map<string>('orders')]
  const order = async (): Promise<void> => {
    const [key, value] = [await reportCount(() => counter.add(1)), randomUUID()]
    await stored.set(String(key), value)
    report({ type: 'result', kind: 'invoice', key, value, atMs: nowMs() })
  }
  const look = async (): Promise<void> =>
    report({ type: 'seen', count: await counter.get(), atMs: nowMs() })
  for (const call of [order, order, look]) keepCalling(call, () => Math.random() * 20)
  void app.lock(randomUUID(), ({ token }) => report({ type: 'lock', token, atMs: nowMs() }))

  return {
    /** Returns all stored values, by their numbers. */
    orders: async () => new Map(await Array.fromAsync(stored.entries({ timeoutMs: 50_000 }))),
  }
}
