/** A service whose own signal listener uses the app, for signal-listeners.real.test.ts. Its arguments are the source of `join` as JSON, and a scenario. */
import { join, type JoinSource } from 'conclave/recipes'
import { sleep } from '../../../../test/support/processes/waiting.ts'

const [source = '', kind] = process.argv.slice(2)
const closeOnSignals = kind === 'gives the grace' ? true : { graceMs: 20_000 }
const app = await join(JSON.parse(source) as JoinSource, '/shop', { closeOnSignals })

async function work({ signal }: { readonly signal: AbortSignal }): Promise<void> {
  await sleep(500)
  process.stdout.write(signal.aborted ? 'aborted\n' : 'finished\n')
}

if (kind === 'takes a lock') {
  process.once('SIGTERM', () => void app.lock('a', work).then(() => app.close()))
  process.kill(process.pid, 'SIGTERM')
} else {
  process.once(
    'SIGTERM',
    () => void app.close({ graceMs: kind === 'gives the grace' ? 20_000 : 0 }),
  )
  await app.lock('a', (held) => (process.kill(process.pid, 'SIGTERM'), work(held)))
}
