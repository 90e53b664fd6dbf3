/**
 * Exports what `conclave/testing` needs of a simulation: the virtual-time scheduler, the seeded random generator and the
 * black-box checker of histories. The simulator of whole ensembles does not ship, and is in test/simulated/simulator.
 */
export { hash, Random, streamNames, type StreamName } from './kernel/prng.ts'
export { millisecondUs, Scheduler, secondUs, type Microseconds } from './kernel/scheduler.ts'
export { checkBlackBox, type BlackBoxReport } from './histories/black-box.ts'
export {
  isWrite,
  returnOf,
  stepsOf,
  textOfData,
  type CallEntry,
  type CallResult,
  type CreateStep,
  type EntryStat,
  type EventEntry,
  type HistoryEntry,
  type HistoryOperation,
  type ReadKind,
  type SetStep,
  type Value,
  type VersionStep,
  type WriteStep,
} from './histories/entry.ts'
export { anyDigits, withoutDigits, writtenPaths } from './histories/path-groups.ts'
export { callsBySession } from './histories/session-order.ts'
export { describeCall } from './histories/words.ts'
export { configPath, isSystem } from './histories/system-paths.ts'
