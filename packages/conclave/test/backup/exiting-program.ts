/** Writes a znode, and ends without closing its peer. Arguments: its directory, its bucket, how it ends, and further circumstances. */
import { rmSync, writeFileSync } from 'node:fs'
import { pathToFileURL } from 'node:url'
import { open } from 'conclave'
import { join } from 'conclave/recipes'

const [dir = '', bucket = '', how, ...circumstances] = process.argv.slice(2)
const print = (line: string): boolean => process.stdout.write(`${line}\n`)

function onExit(code: number): void {
  print(`listener ${code}`)
  if (circumstances.includes('its listener exits')) process.exit(code)
}

if (circumstances.includes('listens early')) process.on('exit', onExit)
const peer = await open({ dir, ensemble: 'standalone', backup: pathToFileURL(bucket).href })
process.on('warning', ({ message }) => message.startsWith('this process exits') && print('warning'))
const session = await peer.session()
await session.saved()
if (how === 'false alarm') process.emit('exit', 0)
if (!circumstances.includes('listens early')) process.on('exit', onExit)
await session.create('/last')
if (circumstances.includes('broken bucket')) {
  rmSync(bucket, { recursive: true })
  writeFileSync(bucket, '')
  await session.create('/lost')
}
if (how === 'exception') throw new Error('a bug of the shop')
if (how !== 'two signals') process.exit(7)

const source = { dir: `${dir}/.app`, ensemble: 'standalone' } as const
await join(source, '/shop', { closeOnSignals: { drain: () => new Promise(() => undefined) } })
let signalledMs = 0
// The first signals count as one.
setInterval(() => {
  signalledMs = performance.now()
  process.emit('SIGINT', 'SIGINT')
}, 50)
process.on('warning', () => print(performance.now() - signalledMs < 2_800 ? 'hurried' : 'late'))
