/**
 * Everything of ours that the files for NestJS use. They import nothing else, because they are ES modules in the
 * installed package, as NestJS is, and everything else is CommonJS (ADR 0022).
 */
export { CoordinationError } from '@conclave/core'
export { messageOf } from '@conclave/core/internal'
export { App, systemClock, type Job, type JobOptions, type JobRun } from '@conclave/recipes'
export { claimFire } from './fires.ts'
export { checkHostVersion } from './host-versions.ts'
export { HostedApp, startApp, type AdapterOptions, type HostedAppOptions } from './hosted-app.ts'
