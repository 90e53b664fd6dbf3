/** The stores as a module, for stores.long.test.ts to bundle with the sources of a release. */
export { join } from 'conclave/recipes'
export { createAdapter } from 'conclave/socket.io'
export { expressRateLimitStore, fastifySessionStore } from 'conclave/stores'
