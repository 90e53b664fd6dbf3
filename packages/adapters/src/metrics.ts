/**
 * Exports the metrics of peers and jobs to prom-client and OpenTelemetry. `conclave/http` serves a peer's metrics
 * without either package.
 *
 * @module conclave/metrics
 */
export { instrument, type InstrumentOptions } from './metrics/open-telemetry.ts'
export { register } from './metrics/prom-client.ts'
