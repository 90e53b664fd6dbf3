import { join } from 'conclave'

async function start() {
  const app = await join({ ensemble: process.env.ENSEMBLE, secret: process.env.SECRET }, '/shop')
  return { app }
}

/** Next.js loads this module for each route, and in development after each change. A process joins only once. */
export function conclave() {
  return (globalThis.conclave ??= start())
}
