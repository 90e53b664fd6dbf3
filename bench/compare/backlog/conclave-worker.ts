/** A service with an embedded peer, whose jobs are stored schedules with a date. */
import type { ReplicaOptions } from 'conclave'
import { join, type PlanRun } from 'conclave/recipes'
import { concurrency, serveBacklog } from './backlog-worker.ts'

serveBacklog(async (options: ReplicaOptions) => {
  const app = await join(options, '/bench')
  return (name, isRemoving) => {
    let plans = app.schedules(name)
    return {
      add: (key) => plans.set(key, new Date(), { data: { key } }),
      work(onDone) {
        const perform = async (run: PlanRun): Promise<void> => {
          if (isRemoving) await run.delete()
          onDone(run.key)
        }
        plans = app.schedules(name, perform, { concurrency, missed: 'once' })
      },
      close: () => plans.stop(),
    }
  }
})
