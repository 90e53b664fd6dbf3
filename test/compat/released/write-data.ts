/** A program of the release: writes znodes of every kind into a directory, and prints the tree and its digest. */
import { open } from 'conclave'

const [, , dir = ''] = process.argv
const peer = await open({ id: 1, dir, ensemble: 'standalone', thread: 'inline' })
const session = await peer.session()
await session.create('/a', 'text')
await session.set('/a', new Uint8Array([0, 255]))
await session.create('/a/b/c', 'deep', { parents: true, mode: 'container' })
await session.create('/a/n-', '', { sequential: true, mode: { ttlMs: 1_000_000 } })
await session.setAcl('/a/b', [{ permissions: 'r', scheme: 'world', id: 'anyone' }])
await session.setQuota('/a', { soft: { bytes: 1_000 } })
for (let index = 0; index < 5_000; index += 1) void session.create(`/many-${String(index)}`, 'x')
await session.sync()
await session.close()
const { digest, lastApplied } = peer.status()
await peer.close()
process.stdout.write(JSON.stringify({ digest, zxid: lastApplied }))
