// One replica of a service. kubernetes.yaml, compose.bucket.yaml and compose.postgres.yaml run any number of them.
import { createServer } from 'node:http'
import { hostname } from 'node:os'
import { httpHandler } from 'conclave/http'
import { join } from 'conclave'

const { ENSEMBLE, SECRET, BACKUP, DATA_DIR = '/data', PROBE_PORT = '8080' } = process.env
// ENSEMBLE is the URL of shared storage: postgres:// or s3://. Only its other forms, such as dns://, need BACKUP to name it.
const options = { dir: DATA_DIR, ensemble: ENSEMBLE, secret: SECRET, backup: BACKUP }
// It does not wait for the ensemble, so that the probes answer meanwhile. The log says what is missing.
const app = await join(options, '/shop', { waitForSession: false })

createServer(httpHandler(app.peer)).listen(Number(PROBE_PORT))

app.schedule('report', '*/5 * * * * *', ({ plannedAt }) => {
  console.log(`${hostname()} writes the report of ${plannedAt.toISOString()}`)
})
