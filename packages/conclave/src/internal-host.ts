/** Like internal.ts, for what the adapters and the dashboard need to open a peer, and to inspect it. */
export { PacedReading } from './admin/paced-reading.ts'
export { attachTails } from './archive/postgres/tail/tail-table.ts'
export { foreignChange } from './http/foreign-change.ts'
export { isFromThisMachine } from './http/local-request.ts'
export { joinBy } from './join/join.ts'
export { ownedPeer } from './join/owned-peer.ts'
export { withDefaults } from './join/service-defaults.ts'
export { histogramSamples, prometheusName } from './metrics/prometheus-text.ts'
export { sessionMetrics, sessionValues, type SessionMetric } from './metrics/session-metric.ts'
export { open } from './open.ts'
export { isApp, requireApp } from './options/require-app.ts'
export { bucketBoundsMs, type HistogramReading } from './peer/driver/histogram.ts'
export { hostOf, isShared, runsInDevelopment, type Host } from './peer/host.ts'
export { explainedReason } from './peer/monitoring/explained-reason.ts'
export {
  inspected,
  readingsOf,
  type InspectedPeer,
  type MonitoredPeer,
} from './peer/monitoring/inspection.ts'
export {
  lockTimeouts,
  lockWaits,
  metricDefinitions,
  type MetricDefinition,
  type Metrics,
} from './peer/monitoring/metrics.ts'
export { laterOf, restartShownMs } from './peer/monitoring/other-peers.ts'
export { currentOutageOf, outagesOf, waitsForStorage } from './peer/monitoring/storage-wait.ts'
export { voterFindingsOf } from './peer/monitoring/voter-findings.ts'
export { electionChannel } from './platform/diagnostics.ts'
export { checkHostVersion, installedMajor, isInstalledFrom } from './platform/host-versions.ts'
export { authOption } from './session/remote/connect-options.ts'
export { closeLimitsOf } from './stopping/close-on-signals.ts'
