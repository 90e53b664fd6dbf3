/** A replica without a volume, which raises a counter all the time, and reports each result. */
import { join } from 'conclave/recipes'
import { sleep } from '../../../support/processes/waiting.ts'

export interface Report {
  readonly count?: number
  readonly failure?: string
  readonly waitsFor?: string | undefined
}

const { DIR = '', PORT, ENSEMBLE = '' } = process.env
const listen = { host: '127.0.0.1', port: Number(PORT) }
const options = { dir: DIR, secret: 'a'.repeat(64), ensemble: ENSEMBLE, listen }
const report = (one: Report): unknown => process.send?.(one)

process.on('disconnect', () => process.exit(1))
const app = await join(options, '/shop', { closeOnSignals: true, waitForSession: false })
setInterval(() => {
  const { waitsFor } = app.peer.status().peer ?? { waitsFor: 'its peer' }
  report({ waitsFor })
}, 500)
// A replica gets no traffic before it is ready.
while (app.peer.status().peer?.ready !== true) await sleep(100)
const counter = app.counter('count')
for (;;) {
  await sleep(200)
  await counter.add(1, { timeoutMs: 10_000 }).then(
    (count) => report({ count }),
    (error: unknown) => report({ failure: String(error) }),
  )
}
