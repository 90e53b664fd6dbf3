/**
 * For node-cron 4.4 and later: runs each scheduled time of a task in only one process.
 *
 * @module conclave/node-cron
 */
export { runCoordinator, type RunCoordinatorOptions } from './cron/run-coordinator.ts'
