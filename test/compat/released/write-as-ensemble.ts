/** A program of the release: opens three peers with directories below a folder, writes a znode, and closes them. */
import { join } from 'node:path'
import { open } from 'conclave'

const [, , folder = '', ...ports] = process.argv
const ensemble = ports.map((port, index) => ({
  id: index + 1,
  host: '127.0.0.1',
  port: Number(port),
}))
const opening = ensemble.map(({ id }) =>
  open({ id, dir: join(folder, String(id)), ensemble, secret: 'of a test', thread: 'inline' }),
)
const peers = await Promise.all(opening)
await Promise.all(peers.map((peer) => peer.ready({ timeoutMs: 60_000 })))
const session = await peers[0]!.session()
await session.create('/written-by-the-release')
await session.close()
for (const peer of peers) await peer.close()
