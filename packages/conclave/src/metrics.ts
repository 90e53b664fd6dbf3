/**
 * The metrics of a peer and of jobs, for prom-client and OpenTelemetry. `conclave/http` has a peer's without either.
 *
 * @module conclave/metrics
 */
export { instrument, type InstrumentOptions } from './adapters/open-telemetry.ts'
export { register } from './adapters/prom-client.ts'
