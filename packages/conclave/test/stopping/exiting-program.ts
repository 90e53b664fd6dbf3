/** A script that ends by `process.exit()`, for exit.real.test.ts. Its arguments are the source of `join` as JSON, and how it exits. */
import { join, type JoinSource } from 'conclave/recipes'

const [source = '', how = ''] = process.argv.slice(2)
const app = await join(JSON.parse(source) as JoinSource, '/shop', { onWait: () => undefined })
await app.counter('orders').add()
if (how.includes('a listener that fails')) process.on('exit', () => (process.exitCode = 3))
if (how.includes('a handle')) await app.acquire('import')
await app.members()
if (how.includes('a callback')) await app.lock('import', () => process.exit(0))
if (!how.includes('a signal')) process.exit(how === 'with 7' ? 7 : 0)
process.on('SIGTERM', () => {
  process.exit(7)
  process.stdout.write('continues\n')
})
setInterval(() => undefined, 1_000)
process.kill(process.pid, 'SIGTERM')
