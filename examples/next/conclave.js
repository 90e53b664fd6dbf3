import { join } from 'conclave/recipes'

async function start() {
  const { DATA = '.conclave', ENSEMBLE = 'standalone', SECRET, BACKUP } = process.env
  const options = { dir: DATA, ensemble: ENSEMBLE, secret: SECRET, backup: BACKUP }
  const app = await join(options, '/shop')
  return { app }
}

/** Next.js loads this module for each route, and in development after each change. A process joins only once. */
export function conclave() {
  return (globalThis.conclave ??= start())
}
