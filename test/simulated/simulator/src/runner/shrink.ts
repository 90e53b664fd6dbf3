/**
 * Makes a failing scenario small enough for a person to read. It leaves out faults, activities and
 * peers, and replaces special settings by usual ones. A smaller scenario counts only if it breaks
 * the same invariant. Each decision has its own random stream (prng.ts), so most of the run stays
 * the same when something is left out.
 */
import { defaultLimits, defaultTiming, type Limits, type PeerId } from '@conclave/core/internal'
import { ddmin } from './ddmin.ts'
import type { EnsembleProfile } from '../peers/ensemble.ts'
import { faultAmong } from '../faults/faults.ts'
import type { Scenario } from '../scenarios/scenario.ts'
import type { Failure } from './simulator.ts'

/** Runs a scenario. Returns its failure, or `null`. */
export type Rerun = (scenario: Scenario) => Failure | null

export interface ShrinkOptions {
  /** Maximum number of runs. Default: `defaultShrinkRuns`. */
  readonly maxRuns?: number
  /** Called before each run. If it returns false, the search ends with its best result so far. */
  readonly mayGoOn?: () => boolean
  /** Called after each pass that has made the scenario smaller. */
  readonly onProgress?: (progress: ShrinkProgress) => void
}

export interface ShrinkProgress {
  readonly pass: string
  readonly runs: number
  readonly scenario: Scenario
}

export interface Shrunk {
  readonly scenario: Scenario
  /** The failure of the smaller scenario, of the same invariant. */
  readonly failure: Failure
  readonly runs: number
  /** True if nothing more can be left out. False if the search ended early. */
  readonly isDone: boolean
}

export const defaultShrinkRuns = 600

/**
 * Returns a smaller scenario that fails in the same way as `scenario`, which fails with `failure`.
 */
export function shrink(
  scenario: Scenario,
  failure: Failure,
  rerun: Rerun,
  options: ShrinkOptions = {},
): Shrunk {
  const search = new Search(scenario, failure, rerun, options)
  for (;;) {
    const before = search.scenario
    for (const [name, pass] of passes) search.apply(name, pass)
    if (search.isExhausted || search.scenario === before) {
      const { scenario: smallest, failure: its, runs, isExhausted } = search
      return { scenario: smallest, failure: its, runs, isDone: !isExhausted }
    }
  }
}

/** The smallest scenario so far, and the number of runs. */
class Search {
  scenario: Scenario
  failure: Failure
  runs = 0
  /** True once `maxRuns` or `mayGoOn` has stopped the search. */
  isExhausted = false
  /** Candidates that did not reproduce the failure. Runs are deterministic, so these are not tried again. */
  readonly #refused = new Set<string>()
  readonly #wanted: string
  readonly #rerun: Rerun
  readonly #options: ShrinkOptions

  constructor(scenario: Scenario, failure: Failure, rerun: Rerun, options: ShrinkOptions) {
    this.scenario = upTo(scenario, failure.at)
    this.failure = failure
    this.#wanted = kindOf(failure)
    this.#rerun = rerun
    this.#options = options
  }

  apply(name: string, pass: Pass): void {
    const before = this.scenario
    pass(this)
    const { scenario, runs } = this
    if (scenario !== before) this.#options.onProgress?.({ pass: name, runs, scenario })
  }

  /** Runs the candidate. If it fails in the same way, keeps it as the scenario and returns true. */
  accepts(candidate: Scenario): boolean {
    const planned = within(candidate)
    const text = JSON.stringify(planned)
    if (text === JSON.stringify(this.scenario)) return true
    if (this.#refused.has(text)) return false
    const { maxRuns = defaultShrinkRuns, mayGoOn } = this.#options
    if (this.runs >= maxRuns || mayGoOn?.() === false) this.isExhausted = true
    if (this.isExhausted) return false
    this.runs += 1
    const failure = this.#rerun(planned)
    if (failure === null || kindOf(failure) !== this.#wanted) {
      this.#refused.add(text)
      return false
    }
    this.#refused.clear()
    this.scenario = upTo(planned, failure.at)
    this.failure = failure
    return true
  }
}

/** Returns a failure's signature: the invariant's name or, for other failures, the message with numbers masked. */
function kindOf({ invariant, detail }: Failure): string {
  const isNamed = /^[A-Z]\d/.test(invariant)
  return isNamed ? invariant : `${invariant} ${detail.replaceAll(/\d+/g, '0')}`
}

/** Returns the scenario without everything after `at`, which cannot have caused the failure. */
function upTo(scenario: Scenario, at: number): Scenario {
  return within({ ...scenario, faultyUs: Math.min(scenario.faultyUs, at + 1) })
}

/** Returns the scenario without faults and activities after the end of its faulty half. */
function within(scenario: Scenario): Scenario {
  const faults = scenario.faults.filter((fault) => fault.at < scenario.faultyUs)
  const activities = scenario.activities.filter((activity) => activity.at < scenario.faultyUs)
  return { ...scenario, faults, activities }
}

/** One shrinking strategy. It offers smaller scenarios to `search.accepts`. */
type Pass = (search: Search) => void

const passes: readonly (readonly [name: string, pass: Pass])[] = [
  ['horizon', shortenHorizon],
  // Runs before the passes that remove things: without jitter, a removal disturbs the rest of the run less.
  ['settings', resetSettings],
  ['fault classes', dropFaultClasses],
  ['leaps', leap],
  ['faults', dropFaults],
  ['clients', dropClients],
  ['activities', dropActivities],
  ['peers', dropPeers],
  ['transactions', shortenTransactions],
]

/** Shortens the time of faults, for failures that happen after it. */
function shortenHorizon(search: Search): void {
  const shares = [1 / 8, 1 / 4, 1 / 2, 3 / 4, 7 / 8]
  while (search.failure.at >= search.scenario.faultyUs) {
    const { scenario } = search
    const shorter = shares.map((share) => upTo(scenario, Math.floor(scenario.faultyUs * share)))
    const isShortened = shorter.some(
      (candidate) => candidate.faultyUs < scenario.faultyUs && search.accepts(candidate),
    )
    if (!isShortened) return
  }
}

function dropFaultClasses(search: Search): void {
  for (const type of new Set(search.scenario.faults.map((fault) => fault.type))) {
    const faults = search.scenario.faults.filter((fault) => fault.type !== type)
    search.accepts({ ...search.scenario, faults })
  }
}

/** Number of other seeds that `leap` tries. */
const leapSeeds = 6

/**
 * Tries removing all or half of the activities or faults at once. Also tries other seeds, because so large a change
 * shifts many random draws, and the original seed may no longer trigger the failure.
 */
function leap(search: Search): void {
  for (const list of ['activities', 'faults'] as const) {
    for (;;) {
      const { scenario } = search
      const planned = scenario[list]
      const middle = Math.ceil(planned.length / 2)
      const parts = [[], planned.slice(middle), planned.slice(0, middle)]
      const shorter = parts.filter((part) => part.length < planned.length)
      const candidates = shorter.flatMap((part) =>
        Array.from({ length: leapSeeds + 1 }, (_, add) => {
          return { ...scenario, [list]: part, seed: scenario.seed + add }
        }),
      )
      if (!candidates.some((candidate) => search.accepts(candidate))) break
    }
  }
}

function dropFaults(search: Search): void {
  ddmin(search.scenario.faults, (faults) => search.accepts({ ...search.scenario, faults }))
}

/** Leaves out clients, and gives the others new numbers. */
function dropClients(search: Search): void {
  ddmin(clientsOf(search.scenario), (clients) => {
    const activities = search.scenario.activities.filter((one) => clients.includes(one.client))
    return search.accepts({ ...search.scenario, activities })
  })
  const left = clientsOf(search.scenario)
  const activities = search.scenario.activities.map((activity) => ({
    ...activity,
    client: left.indexOf(activity.client),
  }))
  const workload = { ...search.scenario.workload, clientCount: left.length }
  search.accepts({ ...search.scenario, activities, workload })
}

function clientsOf({ activities }: Scenario): readonly number[] {
  return [...new Set(activities.map((one) => one.client))].sort((a, b) => a - b)
}

function dropActivities(search: Search): void {
  ddmin(search.scenario.activities, (activities) => {
    return search.accepts({ ...search.scenario, activities })
  })
}

/**
 * Leaves out observers first, then two voters at a time, so that the number of voters stays odd.
 */
function dropPeers(search: Search): void {
  const observers = search.scenario.ensemble.members.filter((one) => one.role === 'observer')
  for (const { id } of observers) search.accepts(without(search.scenario, [id]))
  for (;;) {
    const { scenario } = search
    const voters = scenario.ensemble.members.filter((one) => one.role === 'voter')
    const ids = voters.map((one) => one.id).reverse()
    const pairs = ids.flatMap((a, index) => ids.slice(index + 1).map((b) => [a, b]))
    if (ids.length < 3 || !pairs.some((pair) => search.accepts(without(scenario, pair)))) return
  }
}

function without(scenario: Scenario, gone: readonly PeerId[]): Scenario {
  const { ensemble } = scenario
  const stays = (index: number): boolean => !gone.includes(ensemble.members[index]?.id ?? 0)
  const members = ensemble.members.filter((_, index) => stays(index))
  const clocks = ensemble.clocks.filter((_, index) => stays(index))
  const peers = new Set(members.map((one) => one.id))
  const faults = scenario.faults.flatMap((fault) => faultAmong(fault, peers) ?? [])
  return { ...scenario, faults, ensemble: { ...ensemble, members, clocks } }
}

function shortenTransactions(search: Search): void {
  for (const [index, activity] of search.scenario.activities.entries()) {
    if (activity.type !== 'transaction') continue
    ddmin(activity.operations, (operations) => {
      // The accepted scenario may end before this activity, because it fails earlier.
      if (operations.length === 0 || index >= search.scenario.activities.length) return false
      const activities = search.scenario.activities.with(index, { ...activity, operations })
      return search.accepts({ ...search.scenario, activities })
    })
  }
}

/** Replaces each special setting by the usual one, unless the failure needs it. */
function resetSettings(search: Search): void {
  for (const change of resets) {
    search.accepts({ ...search.scenario, ensemble: change(search.scenario.ensemble) })
  }
  const { limits } = search.scenario.ensemble
  const special = limitNames.filter((name) => limits[name] !== defaultLimits[name])
  ddmin(special, (kept) => {
    const ensemble = { ...search.scenario.ensemble, limits: defaultsExcept(kept, limits) }
    return search.accepts({ ...search.scenario, ensemble })
  })
}

type Reset = (ensemble: EnsembleProfile) => EnsembleProfile

const resets: readonly Reset[] = [
  (ensemble) => {
    const clocks = ensemble.clocks.map(() => ({ rate: 1, offsetMs: 0, wallOffsetMs: 0 }))
    return { ...ensemble, clocks }
  },
  (ensemble) => {
    const members = ensemble.members.map(({ id, role }) => ({ id, role }))
    return { ...ensemble, members }
  },
  (ensemble) => ({ ...ensemble, timing: defaultTiming }),
  (ensemble) => ({ ...ensemble, network: { ...ensemble.network, slowChance: 0 } }),
  (ensemble) => ({ ...ensemble, network: { ...ensemble.network, jitterUs: 0 } }),
  (ensemble) => {
    const { network } = ensemble
    return { ...ensemble, network: { ...network, noticeUpToUs: network.noticeFromUs } }
  },
  (ensemble) => ({ ...ensemble, disk: { ...ensemble.disk, slowSyncChance: 0 } }),
  (ensemble) => ({ ...ensemble, step: { ...ensemble.step, batchUs: 0 } }),
]

const limitNames = Object.keys(defaultLimits) as readonly (keyof Limits)[]

/** Returns the default limits, except for `names`, which keep their values. */
function defaultsExcept(names: readonly (keyof Limits)[], were: Limits): Limits {
  return { ...defaultLimits, ...Object.fromEntries(names.map((name) => [name, were[name]])) }
}
