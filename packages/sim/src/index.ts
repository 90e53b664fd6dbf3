/**
 * Exports the simulator and the history checkers for tests and tools, and the virtual-time scheduler and seeded random
 * generator for `conclave/testing`.
 */
export { marks, type Mark, type Marks } from './kernel/marks.ts'
export type { Fault, FaultType, Target } from './faults/faults.ts'
export {
  realMachine,
  type Machine,
  type ReplicaSink,
  type SimulatedCore,
} from './kernel/machine.ts'
export type { Invariant, Observed, ObservedPeer, Step } from './observed/observation.ts'
export { describeScenario } from './report/plan-text.ts'
export { hash, Random } from './kernel/prng.ts'
export { drawNamedScenario, scenarioNames } from './scenarios/named-scenarios.ts'
export { drawScenario, type Scenario } from './scenarios/scenario.ts'
export { Scheduler } from './kernel/scheduler.ts'
export { ShapeError } from './scenarios/shapes.ts'
export {
  defaultShrinkRuns,
  shrink,
  type Rerun,
  type ShrinkOptions,
  type ShrinkProgress,
  type Shrunk,
} from './runner/shrink.ts'
export { simulate, type Failure, type Outcome, type SimulationOptions } from './runner/simulator.ts'
export { formatTape, parseTape, type Tape } from './scenarios/tape.ts'
export { Violation } from './kernel/violation.ts'
export { checkBlackBox, type BlackBoxOptions, type BlackBoxReport } from './histories/black-box.ts'
export {
  parseHistory,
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
export { sessionText, type LoggedTxn, type Problem } from './histories/committed-order.ts'
export { checkReplay, type ReplayOptions, type ReplayReport } from './histories/replay.ts'
export { logAsTold, type ToldLog } from './histories/told-log.ts'
