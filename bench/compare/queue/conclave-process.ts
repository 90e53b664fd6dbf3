/** A replica whose jobs are in `app.queue`. */
import type { ReplicaOptions } from 'conclave'
import { join, type Work } from 'conclave/recipes'
import { serveQueue, type Payload } from './queue-process.ts'
import { threeSteps } from './three-steps.ts'

serveQueue(async (options: ReplicaOptions) => {
  const app = await join(options, '/bench')
  return (name, { slots, maxPerGroup, hasSteps, hasDefaultSize }) => {
    const perGroup = maxPerGroup === undefined ? undefined : { maxRunning: maxPerGroup }
    const queue = app.queue<Payload>(name, {
      maxBytes: hasDefaultSize ? undefined : 2 ** 30,
      perGroup,
    })
    let worker: Work | undefined
    return {
      add: ({ data, id, group }) => queue.add(data, { id, group }),
      addAll: (jobs) => queue.addAll(jobs),
      work(fn) {
        worker = queue.work(
          ({ data, step }) => (hasSteps ? threeSteps(step, data, fn) : fn(data)),
          {
            concurrency: slots,
          },
        )
      },
      counts: () => queue.counts(),
      list: () => queue.list({ state: 'delayed', limit: 100 }),
      close: async () => worker?.stop(),
    }
  }
})
