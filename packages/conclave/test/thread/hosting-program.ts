/**
 * A program that opens a peer, writes, reads and closes it, and then must exit by itself. Its second argument
 * says where the peer is opened: in the `main` thread, in a `thread` or in a worker process of `node:cluster`.
 */
import cluster from 'node:cluster'
import { Worker } from 'node:worker_threads'
import { open } from 'conclave'

const [dir = '', from = 'main'] = process.argv.slice(2)

async function host(): Promise<void> {
  const peer = await open({ id: 1, dir, ensemble: 'standalone', thread: 'worker' })
  await peer.ready()
  const session = await peer.session()
  await session.create('/a', from)
  const read = new TextDecoder().decode(session.peek('/a')?.data)
  process.stdout.write(`${read} ${peer.status().role}\n`)
  await peer.close()
}

if (from === 'thread') {
  new Worker(new URL(import.meta.url), { argv: [dir, 'a-thread'] })
} else if (from === 'cluster' && cluster.isPrimary) {
  cluster.fork()
} else {
  await host()
  if (cluster.isWorker) process.disconnect?.()
}
