/**
 * A peer over HTTP, in any framework: probes for orchestrators, metrics, commands and JSON for tools.
 *
 * @module conclave/http
 */
export {
  appHandler,
  httpHandler,
  type HttpHandler,
  type HttpHandlerOptions,
} from './http/routing.ts'
