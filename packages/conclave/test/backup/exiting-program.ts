/** Writes a znode, and ends without closing its peer. Arguments: its directory, its bucket, and how it ends. */
import { rmSync, writeFileSync } from 'node:fs'
import { pathToFileURL } from 'node:url'
import { open } from 'conclave'

const [dir = '', bucket = '', how] = process.argv.slice(2)
const peer = await open({ dir, ensemble: 'standalone', backup: pathToFileURL(bucket).href })
const session = await peer.session()
await session.saved!()
if (how === 'false alarm') process.emit('exit', 0)
await session.create('/last')
if (how === 'broken bucket') {
  rmSync(bucket, { recursive: true })
  writeFileSync(bucket, '')
  await session.create('/lost')
}
process.on('exit', (code) => process.stdout.write(`listener ${code}\n`))
if (how === 'exception') throw new Error('a bug of the shop')
process.exit(7)
