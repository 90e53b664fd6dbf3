/**
 * A service whose jobs are in pg-boss. It calls `fetch` in a loop, because `work` pauses for at least 500 ms after each
 * batch that the limits of the groups have cut short.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { PgBoss } from 'pg-boss'
import { serveQueue, type BenchJob, type Payload } from '../queue/queue-process.ts'

const loopCount = 2
const idleMs = 5

serveQueue(async (connectionString: string) => {
  const boss = await new PgBoss(connectionString).start()
  return (name, { slots, maxPerGroup }) => {
    const created = boss.createQueue(name)
    let [loops, isClosed] = [[] as Promise<void>[], false]
    const addAll = async (jobs: readonly BenchJob[]): Promise<void> => {
      await created
      const rows = jobs.map(({ data, group }) => ({ data, ...(group && { group: { id: group } }) }))
      await boss.insert(name, rows)
    }
    const loop = async (fn: (data: Payload) => Promise<void>): Promise<void> => {
      const limit = maxPerGroup === undefined ? {} : { groupConcurrency: maxPerGroup }
      while (!isClosed) {
        const jobs = await boss.fetch<Payload>(name, { batchSize: slots / loopCount, ...limit })
        await Promise.all(jobs.map(({ data }) => fn(data)))
        const ids = jobs.map(({ id }) => id)
        await (ids.length > 0 ? boss.complete(name, ids) : sleep(idleMs))
      }
    }
    return {
      add: (job) => addAll([job]),
      addAll,
      work: (fn) => void (loops = Array.from({ length: loopCount }, () => loop(fn))),
      counts: () => boss.getQueueStats(name),
      list: () => boss.findJobs(name),
      async close() {
        isClosed = true
        await Promise.all(loops)
        await boss.deleteAllJobs(name)
      },
    }
  }
})
