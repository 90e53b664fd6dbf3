/** Writes a znode, and ends without closing its peer. Arguments: its directory, its bucket, and how it ends. */
import { pathToFileURL } from 'node:url'
import { open } from 'conclave'

const [dir = '', bucket = '', how] = process.argv.slice(2)
const peer = await open({ dir, ensemble: 'standalone', backup: pathToFileURL(bucket).href })
await (await peer.session()).create('/last')
if (how === 'exception') throw new Error('a bug of the shop')
if (how === 'exit') process.exit(7)
process.kill(process.pid, 'SIGKILL')
