/**
 * Generates a scenario from a seed. A scenario is the complete plan of a simulation run as one plain value: ensemble,
 * settings, faults and client activities. The simulator runs scenarios rather than seeds, so a failing scenario can be
 * saved and shrunk.
 */
import {
  defaultLimits,
  defaultTiming,
  type Limits,
  type Member,
  type Timing,
} from '@conclave/core/internal'
import { Random, millisecondUs, secondUs, type Microseconds } from '@conclave/sim'
import { drawActivities } from '../workload/activity-plan.ts'
import type { Activity } from '../workload/activities.ts'
import type { DiskProfile } from '../disk/disk.ts'
import type { EnsembleProfile, Survivors } from '../peers/ensemble.ts'
import {
  drawBackups,
  drawFaultMix,
  drawFaults,
  drawHandOvers,
  drawLoneLeaders,
} from '../faults/fault-plan.ts'
import type { Fault } from '../faults/faults.ts'
import { logRots } from '../disk/log-rot.ts'
import type { ClockProfile } from '../peers/member-clock.ts'
import type { NetworkProfile } from '../network/network.ts'
import { shuffled } from '../network/partitions.ts'
import { drawReconfigurations, usualMeansUs } from '../workload/reconfigurations.ts'
import { voterAmong, weighed } from '../workload/weights.ts'
import { drawWorkload, type WorkloadProfile } from '../workload/workload-profile.ts'

export interface Scenario {
  /** `swarm` for a fully random scenario, or a name from named-scenarios.ts. */
  readonly name: string
  readonly seed: number
  /** The length of the first phase of the run, in which faults are injected. */
  readonly faultyUs: Microseconds
  readonly ensemble: EnsembleProfile
  readonly workload: WorkloadProfile
  /** Faults and activities are sorted by time, and all begin before `faultyUs`. */
  readonly faults: readonly Fault[]
  readonly activities: readonly Activity[]
  /** Which peers run after the faults have ended. */
  readonly survivors: Survivors
}

/** Generates the scenario for a seed. Randomizes the settings and the enabled features too (swarm testing). */
export function drawScenario(seed: number, seconds: number): Scenario {
  const random = new Random(seed, 'scenario')
  const faultyUs = Math.floor(seconds * secondUs)
  const members = drawMembers(random)
  const timing = drawTiming(random)
  const ensemble: EnsembleProfile = {
    members,
    guests: [],
    timing,
    limits: {
      ...drawLimits(random),
      ...drawReaping(new Random(seed, 'reaping')),
      ...drawRecentChangeLimits(new Random(seed, 'memory')),
    },
    network: drawNetwork(random, timing),
    disk: drawDisk(random),
    step: {
      tickUs: Math.floor((timing.heartbeatMs * millisecondUs) / random.pick([2, 2, 5])),
      batchUs: random.pick([0, 50, 200, 2_000]),
    },
    clocks: drawClocks(random, members.length),
    // `beyond` allows more corruption than the ensemble can recover from.
    damage: random.chance(0.04) ? 'beyond' : 'recoverable',
    isRestored: false,
  }
  // Optional features of the workload: read-only sessions, ACLs (`lists`), sessions that move (`roaming`), and read leases.
  const readOnly = new Random(seed, 'read-only').chance(0.3)
  const lists = new Random(seed, 'lists').chance(0.25)
  const roaming = new Random(seed, 'roaming').chance(0.3)
  const leases = new Random(seed, 'leases').chance(0.6)
  const workload = { ...drawWorkload(random, timing), readOnly, lists, roaming, leases }
  const mix = drawFaultMix(random)
  const changes = new Random(seed, 'reconfiguration', 1)
  const guests =
    ensemble.damage === 'recoverable' && changes.chance(0.2) ? changes.integer(1, 3) : 0
  const peers = Array.from({ length: members.length + guests }, (_, index) => index + 1)
  const sessionTimeoutUs = workload.sessionTimeoutMs * millisecondUs
  const run = { peers, sessionTimeoutUs, until: faultyUs }
  const faults = [...drawFaults(seed, mix, run)]
  if (ensemble.damage === 'beyond') faults.push(...drawQuorumLoss(random, members, faultyUs - 1))
  if (changes.chance(0.1)) {
    // Stop 5 s early: a late hand-over would look like an election without a cause (V6).
    faults.push(...drawHandOvers(seed, faultyUs - 5 * secondUs))
  }
  if (guests > 0 && changes.chance(0.5)) faults.push(...drawLoneLeaders(seed, faultyUs))
  const backups = new Random(seed, 'backups')
  if (backups.chance(0.25)) faults.push(...drawBackups(backups, run))
  faults.sort((a, b) => a.at - b.at)
  const activities = drawActivities(seed, workload, faultyUs)
  const rest = new Random(seed, 'survivors', 1).chance(0.15) ? 'connected-core' : 'everyone'
  const survivors = random.chance(0.15) ? 'core' : rest
  const drawn = { seed, faultyUs, ensemble, workload, faults, activities, survivors } as const
  const swarm = { name: 'swarm', ...drawn }
  const scenario = guests === 0 ? swarm : withGuests(swarm, guests, changes.pick(usualMeansUs))
  const weights = new Random(seed, 'weights')
  const weighted = weights.chance(0.15)
    ? withWeights(scenario, weights.pick(usualMeansUs))
    : scenario
  return new Random(seed, 'restored').chance(0.1) ? withBackup(weighted) : weighted
}

/**
 * Starts the initial members from a restored backup, and turns most store losses into resets to that backup. Runs with
 * unrecoverable corruption (`beyond`) get no such resets: if all other stores were empty, the ensemble could bootstrap
 * again.
 */
export function withBackup(scenario: Scenario): Scenario {
  const random = new Random(scenario.seed, 'restored', 1)
  const ensemble = { ...scenario.ensemble, isRestored: true }
  if (ensemble.damage === 'beyond') return { ...scenario, ensemble }
  const faults = scenario.faults.map((fault): Fault =>
    fault.type === 'lose-store' && random.chance(0.7) ? { ...fault, how: 'restore' } : fault,
  )
  return { ...scenario, faults, ensemble }
}

/** Adds `count` guests (peers outside the initial configuration), and random reconfigurations. */
export function withGuests(scenario: Scenario, count: number, meanUs: Microseconds): Scenario {
  const { ensemble, seed, faultyUs, workload } = scenario
  const random = new Random(seed, 'reconfiguration', 2)
  const first = ensemble.members.length + 1
  const guests = Array.from({ length: count }, (_, index) => first + index)
  const joining = guests.map((id) => voterAmong(ensemble.members, id, id))
  const members = [...ensemble.members, ...joining]
  const clocks = [...ensemble.clocks, ...drawClocks(random, count)]
  const { clientCount } = workload
  const changes = drawReconfigurations(seed, { meanUs, clientCount }, faultyUs)
  const activities = [...scenario.activities, ...changes].sort((a, b) => a.at - b.at)
  return { ...scenario, ensemble: { ...ensemble, members, guests, clocks }, activities }
}

/** Corrupts the logs of many voters at once, to leave too few for a quorum. */
function drawQuorumLoss(random: Random, members: readonly Member[], at: Microseconds): Fault[] {
  const voters = members.filter((member) => member.role === 'voter')
  const ruined = shuffled(random, voters).slice(0, random.integer(voters.length / 2, voters.length))
  return ruined.map(({ id }) => ({
    at,
    type: 'rot',
    target: { peer: id },
    rot: { place: 'log', kind: random.pick(logRots) },
    choice: random.integer(0, 65_535),
  }))
}

function drawMembers(random: Random): readonly Member[] {
  const voters = random.chance(0.7) ? 3 : 5
  const observers = random.chance(0.15) ? 1 : 0
  return Array.from({ length: voters + observers }, (_, index) => ({
    id: index + 1,
    role: index < voters ? 'voter' : 'observer',
  }))
}

function drawTiming(random: Random): Timing {
  const scale = random.pick([1, 1, 0.5])
  return {
    ...defaultTiming,
    heartbeatMs: defaultTiming.heartbeatMs * scale,
    silentPeerMs: defaultTiming.silentPeerMs * scale,
    diskStallMs: defaultTiming.diskStallMs * scale,
    electionSettleMs: defaultTiming.electionSettleMs * scale,
  }
}

/** Draws mostly small limits, so that cases that are rare in production become common. */
function drawLimits(random: Random): Limits {
  const small = random.chance(0.8)
  const often = random.chance(0.7)
  return {
    ...defaultLimits,
    maxPageTxns: random.pick([1, 2, 5, 50, 1_000]),
    maxPageBytes: small ? random.pick([256, 1_024, 16_384]) : defaultLimits.maxPageBytes,
    maxPagesOutstanding: random.pick([1, 2, 4, 8]),
    maxSessionRequests: random.pick([4, 16, 16_384]),
    maxAppliedBytes: small ? random.pick([1, 1_000, 20_000]) : defaultLimits.maxAppliedBytes,
    maxWindowBytes: small ? random.pick([1, 1_000, 20_000]) : defaultLimits.maxWindowBytes,
    maxRetainedBytes: small ? random.pick([1, 1_000, 50_000]) : defaultLimits.maxRetainedBytes,
    maxLogReadBytes: small ? random.pick([1, 500, 5_000]) : defaultLimits.maxLogReadBytes,
    maxSnapshotChunks: random.pick([1, 2, 4]),
    checkpointZnodes: often ? random.pick([3, 10, 50]) : defaultLimits.checkpointZnodes,
    checkpointLogBytes: often ? random.pick([1_000, 20_000]) : defaultLimits.checkpointLogBytes,
    checkpointMs: random.pick([500, 3_000, 30_000]),
    maxCounter: random.chance(0.3) ? random.pick([16, 64, 256]) : defaultLimits.maxCounter,
  }
}

/** Draws how often container and TTL znodes are reaped, and how many at once. */
function drawReaping(random: Random): Pick<Limits, 'reapMs' | 'maxReaped'> {
  return { reapMs: random.pick([50, 500, 3_000]), maxReaped: random.pick([1, 3, 1_000]) }
}

/** Draws the size of the buffer of recent changes, from which watches resume. */
function drawRecentChangeLimits(
  random: Random,
): Pick<Limits, 'maxRecentChanges' | 'maxRecentBytes'> {
  return {
    maxRecentChanges: random.pick([1, 10, 100, 1_000]),
    maxRecentBytes: random.pick([100, 1_000, 100_000]),
  }
}

function drawNetwork(random: Random, timing: Timing): NetworkProfile {
  const silentUs = timing.silentPeerMs * millisecondUs
  return {
    delayUs: random.pick([20, 200, 2_000]),
    jitterUs: random.pick([20, 500, 5_000]),
    slowChance: random.pick([0, 0, 0.001, 0.02]),
    slowUs: random.pick([20, 200]) * millisecondUs,
    backOffUs: random.pick([20, 100, 300]) * millisecondUs,
    noticeFromUs: Math.floor(silentUs / 2),
    noticeUpToUs: random.pick([4, 4, 4, 30]) * silentUs,
    refusalChance: random.pick([0, 0, 0.1, 0.5]),
    splitChance: random.pick([0, 0, 0.2]),
    bytesPerSecond: random.pick([1e9, 1e9, 1e7, 1e5]),
    maxQueueBytes: random.pick([1e9, 1e9, 100_000, 4_000]),
  }
}

function drawDisk(random: Random): DiskProfile {
  return {
    syncUs: random.pick([100, 500, 3_000]),
    slowSyncChance: random.pick([0, 0, 0.005, 0.05]),
    slowSyncUs: random.pick([20, 100, 500]) * millisecondUs,
    readUs: random.pick([50, 500, 3_000]),
    chunkRecords: random.pick([1, 3, 20]),
    segmentPages: random.pick([1, 1, 8, 64]),
  }
}

/** Draws accurate clocks in half of the runs, and clocks that drift by up to 5 % in the others. */
function drawClocks(random: Random, count: number): readonly ClockProfile[] {
  const skewed = random.chance(0.5)
  return Array.from({ length: count }, () => {
    const rate = 0.95 + 0.1 * random.unit()
    const offsetMs = random.integer(0, 10_000_000)
    const wallOffsetMs = random.integer(-3_600_000, 3_600_000)
    return { rate: skewed ? rate : 1, offsetMs, wallOffsetMs: skewed ? wallOffsetMs : 0 }
  })
}

/** Gives the voters random weights. Also adds changes of weights, unless the run has unrecoverable corruption. */
export function withWeights(scenario: Scenario, meanUs: Microseconds): Scenario {
  const { ensemble, seed, faultyUs, workload } = scenario
  const members = weighed(new Random(seed, 'weights', 1), ensemble.members)
  const weighedScenario = { ...scenario, ensemble: { ...ensemble, members } }
  if (ensemble.damage === 'beyond') return weighedScenario
  const random = new Random(seed, 'weights', 2)
  const changes: Activity[] = []
  for (let at = random.exponential(meanUs); at < faultyUs; at += 1 + random.exponential(meanUs)) {
    const client = random.integer(0, workload.clientCount - 1)
    const choice = random.integer(0, 65_535)
    changes.push({ at, client, choice, type: 'reconfigure', kind: 'weigh', isStale: false })
  }
  const activities = [...scenario.activities, ...changes].sort((a, b) => a.at - b.at)
  return { ...weighedScenario, activities }
}
