/**
 * For Fastify 4 and 5: a plugin that joins the other processes, and leaves them in order.
 *
 * @module conclave/fastify
 */
export { conclave, type ConclavePluginOptions } from './adapters/fastify-plugin.ts'
export type { HostedAppOptions } from './adapters/hosted-app.ts'
