/** A replica whose parents call `job.runAll`. */
import type { ReplicaOptions } from 'conclave'
import { join } from 'conclave/recipes'
import { childrenOf, sumOf, type Child } from './children.ts'
import { serveFanOuts } from './fan-out-process.ts'

serveFanOuts(async (options: ReplicaOptions) => {
  const app = await join(options, '/bench')
  return (name, slots) => {
    const parents = app.queue<number, number>(`${name}-parents`)
    const children = app.queue<Child, number>(`${name}-children`)
    const workers = [
      children.work(({ data }) => data.number, { concurrency: slots }),
      parents.work(async (job) => {
        const jobs = childrenOf(job.data).map((data) => ({ data }))
        const outcomes = await job.runAll('children', children, jobs)
        return sumOf(outcomes.map((one) => (one.status === 'fulfilled' ? one.value : 0)))
      }),
    ]
    return Promise.resolve({
      run: (count) => parents.run(count),
      close: () => Promise.all(workers.map((one) => one.stop())),
    })
  }
})
