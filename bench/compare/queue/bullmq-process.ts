/** A service whose jobs are in BullMQ, on Redis. */
import { Queue, Worker, type JobsOptions } from 'bullmq'
import { concurrency, serveQueue, type BenchJob, type Payload } from './queue-process.ts'

function optionsOf({ id, delayMs = 0 }: BenchJob): JobsOptions {
  return { removeOnComplete: true, delay: delayMs, ...(id !== undefined && { jobId: id }) }
}

serveQueue((connection: { readonly host: string; readonly port: number }) =>
  Promise.resolve((name) => {
    const queue = new Queue(name, { connection })
    let worker: Worker<Payload> | undefined
    return {
      add: (job) => queue.add('job', job.data, optionsOf(job)),
      addAll: (jobs) =>
        queue.addBulk(jobs.map((job) => ({ name: 'job', data: job.data, opts: optionsOf(job) }))),
      work(fn) {
        worker = new Worker<Payload>(name, ({ data }) => fn(data), { connection, concurrency })
      },
      counts: () => queue.getJobCounts(),
      list: () => queue.getDelayed(0, 99),
      close: () => Promise.all([worker?.close(), queue.close()]),
    }
  }),
)
