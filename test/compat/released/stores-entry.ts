/** The stores and the adapter for Socket.IO as a module, for tests to bundle with the sources of a release. */
export { join } from 'conclave/recipes'
export { createAdapter } from 'conclave/socket.io'
export { expressRateLimitStore, fastifySessionStore } from 'conclave/stores'
