/**
 * For NestJS 10 to 12: a module that joins the other processes, jobs of `@nestjs/schedule` that run in one of them, and workers of queues.
 *
 * @module conclave/nest
 */
export {
  ConclaveHealth,
  ConclaveJobs,
  ConclaveModule,
  type ConclaveHealthResult,
  type ConclaveModuleAsyncOptions,
} from './nest/nest-module.ts'
export type { AdapterOptions, HostedAppOptions } from './support/hosted-app.ts'
export { Once, type OnceJobOptions } from './nest/once-jobs.ts'
export { QueueWorker, type QueueWorkerOptions } from './nest/queue-workers.ts'
