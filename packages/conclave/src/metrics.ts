/**
 * Exports the metrics of peers and jobs to prom-client and OpenTelemetry. `conclave/http` serves a peer's metrics
 * without either package.
 *
 * @module conclave/metrics
 */
export { instrument, type InstrumentOptions } from './adapters/open-telemetry.ts'
export { register } from './adapters/prom-client.ts'
