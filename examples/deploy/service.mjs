// One replica of a service. deployment.yaml and compose.replicas.yaml run several of them.
import { createServer } from 'node:http'
import { hostname } from 'node:os'
import { share } from 'conclave'
import { httpHandler } from 'conclave/http'
import { join } from 'conclave/recipes'

const { ENSEMBLE, SECRET, DATA_DIR = '/data', PROBE_PORT = '8080' } = process.env
const peer = await share({ dir: DATA_DIR, ensemble: ENSEMBLE, secret: SECRET })
// Before join(), which waits for the ensemble. Until then, /readyz says what is missing.
const handle = httpHandler(peer)
const probes = createServer((request, response) => {
  // Other pods reach this port, and the other routes show paths and session ids without a login.
  if (['/livez', '/readyz', '/metrics'].includes(request.url)) handle(request, response)
  else response.writeHead(404).end()
}).listen(Number(PROBE_PORT))

const stopping = new AbortController()
const { signal } = stopping
process.once('SIGTERM', () => stopping.abort())

try {
  const app = await join(peer, '/shop', { signal })
  app.schedule('report', '*/5 * * * * *', ({ plannedAt }) => {
    console.log(`${hostname()} writes the report of ${plannedAt.toISOString()}`)
  })
  if (!signal.aborted) await new Promise((resolve) => signal.addEventListener('abort', resolve))
  // The work stops first, so soon that the peer has 10 s of the grace period to give its vote away.
  await app.close({ timeoutMs: 2_000 })
} catch (error) {
  if (!signal.aborted) throw error
  console.warn(String(error))
} finally {
  await peer.close()
  probes.close()
}
