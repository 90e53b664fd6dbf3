/** The adapter as a module, for socket-io.long.test.ts to bundle with the sources of a release. */
export { join } from 'conclave/recipes'
export { createAdapter } from 'conclave/socket.io'
