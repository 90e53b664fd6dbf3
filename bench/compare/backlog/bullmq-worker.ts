/** A service whose jobs are in BullMQ, on Redis or on PostgreSQL. */
import { createPostgresBackend, Queue, Worker } from 'bullmq'
import { concurrency, serveBacklog } from './backlog-worker.ts'

/** The connection string of PostgreSQL, or the address of Redis. */
export type Connection = string | { readonly host: string; readonly port: number }

const nothing = (): Promise<void> => Promise.resolve()

serveBacklog((connection: Connection) =>
  Promise.resolve((name, removeOnComplete) => {
    const options = { concurrency, autorun: false }
    const isPostgres = typeof connection === 'string'
    const queue = isPostgres
      ? new Queue(name, { connection }, createPostgresBackend)
      : new Queue(name, { connection })
    const worker = isPostgres
      ? new Worker(name, nothing, { ...options, connection }, createPostgresBackend)
      : new Worker(name, nothing, { ...options, connection })
    return {
      add: (key) => queue.add('job', { key }, { jobId: key, removeOnComplete }),
      work(onDone) {
        worker.addListener('completed', ({ id }: { id: string }) => onDone(id))
        void worker.run()
      },
      close: () => Promise.all([worker.close(), queue.close()]),
    }
  }),
)
