/**
 * Runs a scenario and returns its outcome. In the first half there are faults, and only the
 * invariants are checked, at every step. Then all faults end, and the ensemble must make progress.
 *
 * The same scenario always gives the same events. The hash of the trace proves that.
 */
import { isError } from '@conclave/core/internal'
import { Scheduler, secondUs, type Microseconds } from '@conclave/sim'
import { Coverage } from '../oracle/coverage.ts'
import { type Marks } from '../kernel/marks.ts'
import { Ensemble } from '../peers/ensemble.ts'
import { inject } from '../faults/faults.ts'
import type { Machine } from '../kernel/machine.ts'
import { describePeers } from '../report/peer-lines.ts'
import { describeFault } from '../report/plan-text.ts'
import { demandProgress } from './progress.ts'
import type { Scenario } from '../scenarios/scenario.ts'
import { drawChart } from '../report/sequence-chart.ts'
import { Trace } from '../kernel/trace.ts'
import { Violation } from '../kernel/violation.ts'
import { Workload } from '../workload/workload.ts'

export interface SimulationOptions {
  /** The code under test: the real core, or a copy with a planted bug. */
  readonly machine: Machine
  /** Called for every line of the trace. */
  readonly print?: (line: string) => void
  /** Number of lines of the trace that a failure contains. */
  readonly keptLines?: number
  /** The command that repeats the run. Default: one with the name and seed of the scenario. */
  readonly replay?: string
}

/** The result of a run. */
export interface Outcome {
  readonly seed: number
  /** 8 hexadecimal digits, equal for two runs with the same events. */
  readonly hash: string
  /** Number of lines of the trace. */
  readonly events: number
  /** The virtual time at the end of the run. */
  readonly simulatedUs: Microseconds
  readonly committedTxns: number
  /** Coverage counters: how often the run reached each rare situation. */
  readonly marks: Marks
  /** The linearizability check (C11): how many groups of znodes it examined, and on how many it hit its work limit. */
  readonly judged: { readonly groups: number; readonly undecided: number }
  readonly failure: Failure | null
}

export interface Failure {
  /**
   * The name of the invariant; `ASSERT` if an assertion without a name failed, `FAIL` if a peer
   * stopped itself, or `ERROR` for a bug of the simulator.
   */
  readonly invariant: string
  readonly detail: string
  readonly at: Microseconds
  /** The newest lines of the trace. */
  readonly lines: readonly string[]
  /** The newest messages, with a column for each peer. */
  readonly chart: readonly string[]
  /** The state of each peer. */
  readonly peers: readonly string[]
  /** The command that repeats the run. */
  readonly replay: string
  /** The stack of the error that the core threw, if it did. */
  readonly cause: string | null
}

/** Number of rows in the chart of a failure. */
const chartRows = 60

/** Runs a scenario to its end, or to the first violation. */
export function simulate(scenario: Scenario, options: SimulationOptions): Outcome {
  const { seed, ensemble: profile, workload: workloadProfile } = scenario
  const { faults, activities, faultyUs, survivors } = scenario
  const { maxCounter } = profile.limits
  const scheduler = new Scheduler()
  const trace = new Trace(options.keptLines ?? 400, options.print ?? null)
  const coverage = new Coverage(maxCounter)
  const { machine } = options
  const ensemble = new Ensemble({
    seed,
    profile,
    machine,
    scheduler,
    trace,
    coverage,
  })
  const workload = new Workload({ seed, profile: workloadProfile, ensemble, scheduler })
  let failure: Failure | null = null
  let judged = { groups: 0, undecided: 0 }
  try {
    ensemble.start()
    workload.start(activities)
    for (const fault of faults) {
      scheduler.at(fault.at, () => {
        trace.note(scheduler.now, 0, describeFault(fault))
        inject(fault, ensemble, scheduler)
      })
    }
    scheduler.runUntil(faultyUs)
    trace.note(scheduler.now, 0, 'heal')
    const { sessionTimeoutMs } = workloadProfile
    const { limits } = profile
    const dependencies = { scheduler, ensemble, workload, survivors, sessionTimeoutMs, limits }
    const { oracle } = ensemble
    if (demandProgress(dependencies)) oracle.atEnd()
    const { groups, undecided } = oracle.recorded.judge(oracle.history)
    judged = { groups, undecided: undecided.length }
  } catch (error) {
    // Any other error is a bug of the simulator or the codec. It is reported in the same way.
    const broken = error instanceof Violation ? error : new Violation('ERROR', String(error), error)
    failure = {
      invariant: broken.invariant,
      detail: broken.detail,
      at: scheduler.now,
      lines: trace.lines(),
      chart: drawChart(trace.newest(), [...ensemble.members.keys()], chartRows),
      peers: describePeers(ensemble.members.values()),
      replay: options.replay ?? replayOf(scenario),
      cause: isError(broken.cause) ? (broken.cause.stack ?? null) : null,
    }
  }
  const { pages } = ensemble.oracle.committed
  const committedTxns = pages.reduce((sum, page) => sum + page.last - page.first + 1, 0)
  coverage.noteOutcomes(ensemble.oracle.history)
  const { marks } = coverage
  return {
    seed,
    hash: trace.hash,
    events: trace.count,
    simulatedUs: scheduler.now,
    committedTxns,
    marks,
    judged,
    failure,
  }
}

/** Returns the command that runs the scenario again. */
function replayOf({ name, seed, faultyUs }: Scenario): string {
  const line = `npm run suite -- sim --seed ${seed} --seconds ${faultyUs / secondUs}`
  return name === 'swarm' ? line : `${line} --scenario ${name}`
}
