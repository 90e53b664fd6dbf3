/**
 * For Fastify 4 and 5: a plugin that joins the other processes at startup, and leaves cleanly at shutdown.
 *
 * @module conclave/fastify
 */
export {
  conclave,
  type ConclavePluginOptions,
  type FastifyAdapterOptions,
} from './fastify/fastify-plugin.ts'
export type { AdapterOptions, HostedAppOptions } from './support/hosted-app.ts'
