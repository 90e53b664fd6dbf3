/**
 * For NestJS 10 to 12: a module that joins the other processes, and jobs of `@nestjs/schedule` that run in one of them.
 *
 * @module conclave/nest
 */
export {
  ConclaveHealth,
  ConclaveJobs,
  ConclaveModule,
  type ConclaveHealthResult,
  type ConclaveModuleAsyncOptions,
} from './adapters/nest-module.ts'
export type { AdapterOptions, HostedAppOptions } from './adapters/nest-parts.ts'
export { Once, type OnceJobOptions } from './adapters/once-jobs.ts'
