import { share } from 'conclave'
import { dashboard } from 'conclave/dashboard'
import { join } from 'conclave/recipes'

async function start() {
  const { DATA = '.conclave', ENSEMBLE = 'standalone', SECRET } = process.env
  const peer = await share({ dir: DATA, ensemble: ENSEMBLE, secret: SECRET })
  return { app: await join(peer, '/shop'), pages: dashboard(peer) }
}

/** Next.js loads this module for each route, and in development after each change. A process joins only once. */
export function conclave() {
  return (globalThis.conclave ??= start())
}
