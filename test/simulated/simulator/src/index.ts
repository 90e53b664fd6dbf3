/**
 * Exports the simulator of whole ensembles, and the checker that replays a history against the log. What
 * `conclave/testing` ships is in packages/sim: virtual time, random numbers and the black-box checker.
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
export { drawNamedScenario, scenarioNames } from './scenarios/named-scenarios.ts'
export { drawScenario, type Scenario } from './scenarios/scenario.ts'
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
export { sessionText, type LoggedTxn, type Problem } from './histories/committed-order.ts'
export { checkReplay, type ReplayOptions, type ReplayReport } from './histories/replay.ts'
export { logAsTold, type ToldLog } from './histories/told-log.ts'
