/** Processes with a link to an outbox table in memory. */
import type { TestEnsemble } from '@conclave/testing'
import type { Carrier, MemoryOutbox } from '../../../../test/support/postgres/memory-outbox.ts'
import type { MemoryTail } from '../../../../test/support/postgres/memory-tail.ts'
import { join } from '../../src/app/join.ts'
import type { Queue } from '../../src/app/queues.ts'
import type { AddOptions } from '../../src/queue/types.ts'
import { orAborted } from '../../src/support/abort-signals.ts'

type Request = Parameters<Carrier>[0]

/** Joins with a link to the table. `before` and `after` can hold up or fail its requests and their replies. */
export async function processOn(
  group: TestEnsemble,
  table: MemoryOutbox,
  {
    secrets,
    path = '/shop',
    tails,
  }: { secrets?: string[]; path?: string; tails?: MemoryTail } = {},
) {
  const errors: string[] = []
  const requests: Request[] = []
  const hooks: Record<'before' | 'after', Partial<Record<Request, () => Promise<unknown>>>> = {
    before: {},
    after: {},
  }
  const carry: Carrier = async (request, run, signal) => {
    requests.push(request)
    await group.clock.sleep(1, signal)
    await orAborted(hooks.before[request]?.() ?? Promise.resolve(), signal)
    const reply = run()
    await orAborted(hooks.after[request]?.() ?? Promise.resolve(), signal)
    return reply
  }
  const onError = (error: unknown, work: string) => errors.push(`${work}: ${String(error)}`)
  const tailTable = tails?.connect(async (_, run) => run())
  const host = { peer: undefined, database: table.connect(carry, secrets), tailTable }
  const app = await join(group.peer(1), path, { clock: group.clock, onError }, host)
  const problems = () => app.health().works.flatMap(({ name, problem }) => (problem ? name : []))
  return { app, queue: app.queue('q'), errors, requests, problems, ...hooks }
}

export async function commit(
  table: MemoryOutbox,
  queue: Queue,
  data: unknown,
  options?: AddOptions,
) {
  const transaction = table.begin()
  const added = await queue.add(data, { ...options, tx: transaction.tx })
  transaction.commit()
  return added
}

export function collect(queue: Queue): unknown[] {
  const seen: unknown[] = []
  queue.work(({ data }) => void seen.push(data))
  return seen
}

export const never = (): Promise<never> => new Promise(() => undefined)
export const refuse = (): Promise<never> => Promise.reject(new Error('the database is down'))
