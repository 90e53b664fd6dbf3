/** Processes with a link to a table of tails in memory, and queues that are full after a few jobs. */
import type { TestEnsemble } from '@conclave/testing'
import { onTestFinished } from 'vitest'
import type {
  MemoryTail,
  TailCarrier,
  TailRequest,
} from '../../../../test/support/postgres/memory-tail.ts'
import { join } from '../../src/app/join.ts'
import type { OutboxDatabase } from '../../src/queue/outbox/outbox-table.ts'
import { orAborted } from '../../src/support/abort-signals.ts'
import { withDefaultSize } from './spilling/default-size.ts'

/** Lowers the default of `maxBytes` until the test ends. A given value would refuse the jobs instead. */
export function spillFrom(maxBytes: number): void {
  const lowered = withDefaultSize(maxBytes)
  onTestFinished(() => lowered[Symbol.dispose]())
}

/** Joins with a link to the table. `before` and `after` can hold up or fail its requests and their replies. */
export async function processWith(
  group: TestEnsemble,
  table: MemoryTail,
  database?: OutboxDatabase,
) {
  const errors: string[] = []
  const requests: TailRequest[] = []
  type Hooks = Partial<Record<TailRequest | 'any', () => Promise<unknown>>>
  const [before, after]: [Hooks, Hooks] = [{}, {}]
  const carry: TailCarrier = async (request, run, signal) => {
    requests.push(request)
    await group.clock.sleep(1, signal)
    await orAborted((before[request] ?? before.any)?.() ?? Promise.resolve(), signal)
    const reply = run()
    await orAborted((after[request] ?? after.any)?.() ?? Promise.resolve(), signal)
    return reply
  }
  const onError = (error: unknown) => errors.push(String(error))
  const tailTable = table.connect(carry)
  const host = { peer: undefined, tailTable, database }
  const app = await join(group.peer(1), '/shop', { clock: group.clock, onError }, host)
  const problems = () =>
    app.health().works.flatMap(({ problem, error }) => (problem ? String(error) : []))
  return { app, queue: app.queue('q'), tailTable, errors, requests, problems, before, after }
}
