/** A service with `closeOnSignals` and its own signal handler. Its argument is the source of `join`, as JSON. */
import { once } from 'node:events'
import { join, type JoinSource } from 'conclave/recipes'
import { sleep } from '../../../../test/support/processes/waiting.ts'

const source = JSON.parse(process.argv[2]!) as JoinSource
const app = await join(source, '/shop', { closeOnSignals: { graceMs: 20_000 } })
process.once('SIGTERM', () => void app.close().then(() => process.stdout.write('closed\n')))
await app.lock('a', async ({ signal }) => {
  process.kill(process.pid, 'SIGTERM')
  await once(process, 'SIGTERM')
  await sleep(200)
  process.stdout.write(signal.aborted ? 'aborted\n' : 'finished\n')
})
