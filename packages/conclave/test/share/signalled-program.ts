/** A service with `closeOnSignals`, for owned-peer.real.test.ts. Its arguments are a directory, an ensemble and what it does. */
import { once } from 'node:events'
import { join } from 'conclave/recipes'
import { sleep } from '../../../../test/support/processes/waiting.ts'

const [dir = '', ensemble = '', kind] = process.argv.slice(2)
const say = (line: string): boolean => process.stdout.write(`${line}\n`)
// As an HTTP server would.
const server = setInterval(() => undefined, 1_000)
if (kind === 'own listener') {
  process.once('SIGTERM', () => {
    void app.close().then(async () => {
      await sleep(200)
      say('drained')
      clearInterval(server)
    })
  })
}
if (kind === 'hasty listener') process.once('SIGTERM', () => process.exit())
const options = { dir, ensemble, secret: 'only for this test, and long enough' }
const joining = join(options, '/shop', {
  closeOnSignals: kind === 'brief' ? { timeoutMs: 600, drain: () => undefined } : { graceMs: 0 },
})
say('joining')
const app = await joining
await app.lock('a', async ({ signal }) => {
  say('locked')
  if (kind === 'deaf' || kind === 'brief') await sleep(600_000)
  // The error of the abort reaches the main module.
  await once(process, 'never', { signal })
})
