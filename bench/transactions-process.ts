/** A replica of transactions.ts: it adds jobs in transactions of `pg`, and works on them. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { ReplicaOptions } from 'conclave'
import { join, type Queue } from 'conclave/recipes'
import { Client } from 'pg'
import { answerRequests } from '../test/support/processes/ipc.ts'
import { machineMs } from './compare/queue/queue-process.ts'

export type Request =
  | { readonly type: 'join'; readonly options: ReplicaOptions }
  /** Each transaction stays open for `openMs` after its add. */
  | { readonly type: 'add'; readonly count: number; readonly openMs: number }
  | { readonly type: 'starts' }

/** The ids of jobs, each with a time by `machineMs`. */
export type Times = [string, number][]

/** Each job has started before the next is added, so that no other add hurries its move. */
const pauseMs = 150
const starts: Times = []
let queue: Queue<string>
let client: Client

async function addOne(openMs: number): Promise<Times[number]> {
  await client.query('BEGIN')
  const { id } = await queue.add('x'.repeat(200), { tx: client })
  if (openMs > 0) await sleep(openMs)
  const sentMs = machineMs()
  await client.query('COMMIT')
  await sleep(pauseMs)
  return [id, sentMs]
}

answerRequests(async (request: Request): Promise<unknown> => {
  if (request.type === 'starts') return starts.splice(0)
  if (request.type === 'add') {
    const commits: Times = []
    while (commits.length < request.count) commits.push(await addOne(request.openMs))
    return commits
  }
  queue = (await join(request.options, '/bench')).queue('jobs')
  queue.work(({ id }) => void starts.push([id, machineMs()]))
  client = new Client((request.options.ensemble as string).split('?')[0])
  await client.connect()
  return 'ready'
})
