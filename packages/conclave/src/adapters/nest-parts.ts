/**
 * Re-exports everything that the NestJS adapter needs from Conclave. The adapter imports Conclave only through this
 * file, because it ships as ES modules, like NestJS, while the rest of the package is CommonJS (ADR 0022).
 */
export { CoordinationError } from '@conclave/core'
export { messageOf } from '@conclave/core/internal'
export {
  App,
  systemClock,
  type Job,
  type JobOptions,
  type JobRun,
  type QueueJob,
  type QueueLimits,
  type WorkerOptions,
} from '@conclave/recipes'
export { fireHostOf } from './fire-host.ts'
export { FireWaits } from './fire-waits.ts'
export { claimFire, claimPathOf } from './fires.ts'
export { timerStartMs } from './timer-start.ts'
export { checkHostVersion } from '../platform/host-versions.ts'
export { HostedApp, startApp, type AdapterOptions, type HostedAppOptions } from './hosted-app.ts'
