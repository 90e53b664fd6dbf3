/**
 * Targeted scenarios, for situations that random generation rarely produces. Each starts from a seed's fully random
 * scenario (`swarm`) and overrides some of its faults, workload or limits. Run one with `npm run suite -- sim --scenario
 * NAME`. Names such as Z18 are the invariants under test (docs/internals/PROTOCOL.md).
 */
import { Random, millisecondUs, secondUs } from '@conclave/sim'
import { drawActivities } from '../workload/activity-plan.ts'
import { drawHandOvers } from '../faults/fault-plan.ts'
import type { Fault } from '../faults/faults.ts'
import type { PeerId } from '@conclave/core/internal'
import { shuffled } from '../network/partitions.ts'
import { drawQuotaActivities } from './quota-activities.ts'
import { drawScenario, withBackup, withGuests, type Scenario } from './scenario.ts'
import { withWeights } from './scenario.ts'
import type { WorkloadProfile } from '../workload/workload-profile.ts'

/** For each name, the function that derives the scenario from the random one. */
const adjustments: Readonly<Record<string, (scenario: Scenario) => Scenario>> = {
  swarm: (scenario) => scenario,
  'changing-members': changingMembers,
  'changing-weights': changingWeights,
  'chosen-successors': chosenSuccessors,
  'connected-core': (scenario) => ({ ...scenario, survivors: 'connected-core' }),
  'crashes-in-synchronization': crashesInSynchronization,
  'deposed-leaders': deposedLeaders,
  'lost-leaders': lostLeaders,
  'moving-sessions': movingSessions,
  'power-at-promises': powerAtPromises,
  'narrow-quotas': narrowQuotas,
  'read-leases': readLeases,
  'restored-again': restoredAgain,
  'returning-sessions': returningSessions,
  'short-epochs': shortEpochs,
  'short-sessions': shortSessions,
}

export const scenarioNames: readonly string[] = Object.keys(adjustments)

/** Generates the named scenario for a seed. Throws if the name is unknown. */
export function drawNamedScenario(name: string, seed: number, seconds: number): Scenario {
  const adjust = adjustments[name]
  if (adjust === undefined) {
    throw new Error(`there is no scenario "${name}": say one of ${scenarioNames.join(', ')}`)
  }
  return { ...adjust(drawScenario(seed, seconds)), name }
}

/**
 * Reconfigures constantly, and crashes a peer, usually the leader, during a change: as the change is appended, received
 * or recorded as committed (Z18).
 */
function changingMembers(scenario: Scenario): Scenario {
  const random = new Random(scenario.seed, 'fault-detail')
  const plain = { ...scenario, ensemble: foundersOf(scenario), faults: [] }
  const { faultyUs } = plain
  const faults: Fault[] = []
  for (let at = 2 * secondUs; at + 2 * secondUs < faultyUs; at += 2 * secondUs) {
    const target = {
      role: random.pick(['leader', 'leader', 'other'] as const),
      choice: random.integer(0, 255),
    }
    const point = random.pick([
      'append-reconfiguration',
      'append-reconfiguration',
      'receive-reconfiguration',
      'append-configuration',
      'send-goodbye',
      'receive-new-leader',
    ] as const)
    const everyone = random.chance(0.3)
    const parting = random.pick(['reset', 'silence'] as const)
    const downUs = random.integer(1, 3_000) * millisecondUs
    faults.push({
      ...{ at, type: 'crash-at', target, point, parting, everyone },
      ...{ withinUs: 2 * secondUs, downUs },
    })
  }
  const changing = withGuests(
    withWorkload(plain, { clientCount: 4, thinkUs: 200 * millisecondUs }),
    random.integer(2, 4),
    random.pick([200, 500, 1_000]) * millisecondUs,
  )
  const isolations = drawIsolations(random, changing)
  const handOvers = drawHandOvers(scenario.seed, faultyUs - 5 * secondUs)
  const all = [...faults, ...isolations, ...handOvers].sort((a, b) => a.at - b.at)
  return { ...changing, faults: all }
}

/** Adds frequent changes of weights and groups to `changingMembers` (Z9, Z18). */
function changingWeights(scenario: Scenario): Scenario {
  return withWeights(changingMembers(scenario), 500 * millisecondUs)
}

/**
 * Makes leaders hand over constantly to a named successor, even to a peer that cannot lead, amid the other faults. The
 * other peers defer to the successor meanwhile (Z1, Z11).
 */
function chosenSuccessors(scenario: Scenario): Scenario {
  const random = new Random(scenario.seed, 'reconfiguration', 4)
  const faults: Fault[] = scenario.faults.filter(({ type }) => type !== 'hand-over')
  const target = { role: 'leader', choice: 0 } as const
  // The last hand-over must finish before the faults end, because the leader must then be stable (V6).
  const until = scenario.faultyUs - 5 * secondUs
  for (let at = secondUs; at < until; at += random.integer(1, 3_000) * millisecondUs) {
    faults.push({ at, type: 'hand-over', target, to: random.pick(scenario.ensemble.members).id })
  }
  return { ...scenario, faults: faults.sort((a, b) => a.at - b.at) }
}

/** Returns the ensemble with only its initial members, and with corruption limited to a recoverable amount. */
function foundersOf({ ensemble }: Scenario): Scenario['ensemble'] {
  const isFounder = (id: number): boolean => !ensemble.guests.includes(id)
  const members = ensemble.members.filter(({ id }) => isFounder(id))
  const clocks = ensemble.clocks.slice(0, members.length)
  return { ...ensemble, members, clocks, guests: [], damage: 'recoverable' }
}

/** Isolates a random peer every one to four seconds. */
function drawIsolations(random: Random, { ensemble, faultyUs }: Scenario): Fault[] {
  const faults: Fault[] = []
  for (let at = secondUs; at < faultyUs; at += random.integer(1, 4) * secondUs) {
    const forUs = random.integer(100, 3_000) * millisecondUs
    const target = { peer: random.pick(ensemble.members).id }
    const direction = random.pick(['in', 'out', 'both'] as const)
    faults.push({ at, type: 'isolate', target, direction, forUs })
  }
  return faults
}

/**
 * Lets a peer fall behind, then crashes the leader. The lagging peer catches up one page at a time, and all peers crash
 * just as it joins the new epoch. The restart order then decides whose history wins (Z10, Z12; ZOOKEEPER-4643).
 */
function crashesInSynchronization(scenario: Scenario): Scenario {
  const random = new Random(scenario.seed, 'fault-detail')
  const { ensemble, faultyUs } = scenario
  const faults: Fault[] = []
  const parting = 'reset' as const
  for (let at = 2 * secondUs; at + 4 * secondUs < faultyUs; at += 4 * secondUs) {
    const { id } = random.pick(ensemble.members)
    const target = { peer: id }
    faults.push({ at, type: 'crash', target, parting, downUs: secondUs })
    const leader = { role: 'leader', choice: 0 } as const
    const crashedAt = at + secondUs / 2
    faults.push({ at: crashedAt, type: 'crash', target: leader, parting, downUs: secondUs })
    const point = random.pick(['append-current-epoch', 'send-ack-new-leader'] as const)
    const crash = { point, parting, everyone: true, withinUs: secondUs, downUs: secondUs }
    // A restart clears the peer's crash points, and happens at a random time, so arm the point repeatedly.
    for (let armedAt = crashedAt; armedAt < at + 2 * secondUs; armedAt += 100 * millisecondUs) {
      faults.push({ at: armedAt, type: 'crash-at', target, ...crash })
    }
  }
  const limits = { ...ensemble.limits, maxLogReadBytes: 1, maxPageTxns: 1 }
  const busy = withWorkload(scenario, { clientCount: 3, thinkUs: 200 * millisecondUs })
  return { ...busy, faults, ensemble: { ...ensemble, limits } }
}

/** Crashes the leader every two seconds, then crashes all peers as soon as one promises the next epoch (Z2). */
function powerAtPromises(scenario: Scenario): Scenario {
  const faults: Fault[] = []
  const leader = { role: 'leader', choice: 0 } as const
  for (let at = 2 * secondUs; at + secondUs < scenario.faultyUs; at += 2 * secondUs) {
    faults.push({ at, type: 'crash', target: leader, parting: 'reset', downUs: secondUs })
    for (const { id } of scenario.ensemble.members) {
      const crash = { point: 'send-ack-epoch', parting: 'reset', everyone: true } as const
      const [withinUs, downUs] = [secondUs, secondUs / 2]
      faults.push({
        at: at + 1,
        type: 'crash-at',
        target: { peer: id },
        ...crash,
        withinUs,
        downUs,
      })
    }
  }
  return { ...scenario, faults }
}

/**
 * Breaks every link. While votes are in flight, wipes as many stores as the ensemble tolerates, the leader's first, and
 * restarts those peers at once (Z12, Z19).
 */
function lostLeaders(scenario: Scenario): Scenario {
  const random = new Random(scenario.seed, 'fault-detail')
  const peers = scenario.ensemble.members.map((member) => member.id)
  const faults: Fault[] = []
  for (let at = 3 * secondUs; at + secondUs < scenario.faultyUs; at += 3 * secondUs) {
    for (const a of peers) {
      for (const b of peers) if (a < b) faults.push({ at, type: 'break-link', a, b })
    }
    const lostAt = at + random.integer(1, 60) * millisecondUs
    const downUs = random.integer(1, 50) * millisecondUs
    const targets = [{ role: 'leader', choice: 0 } as const, ...peers.map((peer) => ({ peer }))]
    for (const target of targets) {
      faults.push({ at: lostAt, type: 'lose-store', target, how: 'wipe', downUs })
    }
  }
  return { ...scenario, faults }
}

/**
 * Starts the ensemble from a backup, and isolates one peer while the others commit. Then crashes a second peer, and
 * resets as many others to the backup as the ensemble tolerates. The isolated and the restored peers lack the latest
 * commits, and must not form a quorum (Z10, Z19). Some runs instead reset too many peers at the end, so that the
 * ensemble must halt.
 */
function restoredAgain(scenario: Scenario): Scenario {
  const random = new Random(scenario.seed, 'fault-detail')
  const peers = scenario.ensemble.members.map((member) => member.id)
  const faults: Fault[] = []
  for (let at = 3 * secondUs; at + 2 * secondUs < scenario.faultyUs; at += 5 * secondUs) {
    const [absent, crashing, ...lost] = shuffled(random, peers) as [PeerId, PeerId, ...PeerId[]]
    const forUs = random.integer(100, 1_500) * millisecondUs
    const target = { peer: absent }
    faults.push({ at, type: 'isolate', target, direction: 'both', forUs })
    const lostAt = at + forUs - random.integer(0, 50) * millisecondUs
    const crash = { target: { peer: crashing }, parting: 'reset', downUs: 2 * secondUs } as const
    faults.push({ at: lostAt, type: 'crash', ...crash })
    const downUs = random.integer(1, 50) * millisecondUs
    for (const peer of lost) {
      faults.push({ at: lostAt, type: 'lose-store', target: { peer }, how: 'restore', downUs })
    }
  }
  // Expect a halt only if the members never change: otherwise the one intact peer could be a quorum by itself.
  const isSteady = scenario.activities.every(({ type }) => type !== 'reconfigure')
  const damage = isSteady && random.chance(0.3) ? 'beyond' : 'recoverable'
  if (damage === 'beyond') {
    const at = scenario.faultyUs - 1
    const [, ...most] = shuffled(random, peers)
    const loss = { type: 'lose-store', how: 'restore', downUs: secondUs } as const
    faults.splice(0, Infinity, ...most.map((peer) => ({ ...loss, at, target: { peer } })))
  }
  return withBackup({ ...scenario, faults, ensemble: { ...scenario.ensemble, damage } })
}

/**
 * Stalls applications for about one session timeout. Their heartbeats resume while many expiry txns are still queued,
 * held up by small pages and slow disks (S4, S8).
 */
function returningSessions(scenario: Scenario): Scenario {
  const random = new Random(scenario.seed, 'fault-detail')
  const { timing, limits, members } = scenario.ensemble
  const sessionTimeoutMs = 3 * timing.silentPeerMs
  const timeoutUs = sessionTimeoutMs * millisecondUs
  const faults: Fault[] = []
  const roundUs = timeoutUs + 2 * secondUs
  for (let at = 3 * secondUs; at + roundUs < scenario.faultyUs; at += roundUs) {
    for (const { id } of members) {
      const target = { peer: id }
      const stalledAt = at + random.integer(0, 100) * millisecondUs
      const forUs = Math.floor(timeoutUs * (0.99 + 0.04 * random.unit()))
      faults.push({ at: stalledAt, type: 'stall-app', target, everyone: false, forUs })
      const slow = { byUs: 60 * millisecondUs, forUs: secondUs }
      faults.push({ at: at + timeoutUs - 300 * millisecondUs, type: 'slow-disk', target, ...slow })
    }
  }
  faults.sort((a, b) => a.at - b.at)
  return {
    ...withWorkload(scenario, { clientCount: 8, sessionTimeoutMs }),
    faults,
    ensemble: {
      ...scenario.ensemble,
      limits: { ...limits, maxPageBytes: 256, maxPagesOutstanding: 1 },
    },
  }
}

/** Isolates leaders while clients keep writing and syncing, so that deposed leaders receive requests (C7). */
function deposedLeaders(scenario: Scenario): Scenario {
  const faults: Fault[] = []
  const target = { role: 'leader', choice: 0 } as const
  const forUs = 3 * scenario.ensemble.timing.silentPeerMs * millisecondUs
  for (let at = 2 * secondUs; at + forUs < scenario.faultyUs; at += forUs + secondUs) {
    faults.push({ at, type: 'isolate', target, direction: 'both', forUs })
  }
  const weights = { ...scenario.workload.weights, set: 20, sync: 20 }
  const busy = { clientCount: 8, thinkUs: 100 * millisecondUs, weights, pipelining: 16 }
  return { ...withWorkload(scenario, busy), faults }
}

/**
 * Cuts off the holders of read leases while clients keep writing. In the same moment, the leader hands over, or the others
 * restart, so that a new epoch begins while the lease still lasts (C12).
 */
function readLeases(scenario: Scenario): Scenario {
  const random = new Random(scenario.seed, 'leases', 1)
  const faults: Fault[] = []
  const leader = { role: 'leader', choice: 0 } as const
  for (let at = 2 * secondUs; at + 2 * secondUs < scenario.faultyUs; at += 3 * secondUs) {
    const target = {
      role: random.pick(['leader', 'other'] as const),
      choice: random.integer(0, 255),
    }
    const direction = random.pick(['both', 'in', 'out'] as const)
    faults.push({ at, type: 'isolate', target, direction, forUs: secondUs })
    const soon = at + random.integer(0, 100) * millisecondUs
    const sequel = random.pick(['none', 'hand-over', 'restart'] as const)
    if (sequel === 'hand-over')
      faults.push({ at: soon, type: 'hand-over', target: leader, to: null })
    if (sequel === 'restart')
      faults.push({
        at: soon,
        type: 'crash',
        target: leader,
        parting: 'reset',
        downUs: millisecondUs,
      })
  }
  const weights = { ...scenario.workload.weights, set: 20, read: 20 }
  const busy = { clientCount: 8, thinkUs: 50 * millisecondUs, weights, leases: true }
  return { ...withWorkload(scenario, busy), faults }
}

/**
 * Moves sessions between peers constantly, including away from crashed peers. Small pages and slow disks keep writes in
 * flight during the moves (S4, S7, R2).
 */
function movingSessions(scenario: Scenario): Scenario {
  const { ensemble } = scenario
  const random = new Random(scenario.seed, 'roaming', 2)
  const sessionTimeoutMs = ensemble.timing.silentPeerMs * random.pick([3, 5])
  const disk = { ...ensemble.disk, syncUs: random.pick([1, 10, 30]) * millisecondUs }
  const limits = { ...ensemble.limits, maxPageTxns: random.pick([1, 2, 5]), maxPagesOutstanding: 1 }
  const busy = { thinkUs: 30 * millisecondUs, pipelining: 16, sessionTimeoutMs, roaming: true }
  const faults: Fault[] = [...scenario.faults]
  for (let at = secondUs; at < scenario.faultyUs; at += 2 * secondUs) {
    const role = random.pick(['leader', 'other'] as const)
    const target = { role, choice: random.integer(0, 255) }
    const downUs = random.integer(1, 3_000) * millisecondUs
    faults.push({ at, type: 'crash', target, parting: 'reset', downUs })
  }
  faults.sort((a, b) => a.at - b.at)
  return { ...withWorkload(scenario, busy), faults, ensemble: { ...ensemble, disk, limits } }
}

/** Epochs run out of zxids all the time (Z16). */
function shortEpochs(scenario: Scenario): Scenario {
  const { ensemble } = scenario
  const limits = { ...ensemble.limits, maxCounter: 16 }
  return { ...scenario, ensemble: { ...ensemble, limits } }
}

/** Makes clients create ephemerals, close their sessions soon after, and open new sessions, on slow disks (S3). */
function shortSessions(scenario: Scenario): Scenario {
  const { ensemble, workload } = scenario
  const weights = { ...workload.weights, create: 20, close: 6 }
  const disk = { ...ensemble.disk, syncUs: 30 * millisecondUs }
  const busy = { weights, thinkUs: 20 * millisecondUs, pipelining: 16 }
  return { ...withWorkload(scenario, busy), ensemble: { ...ensemble, disk } }
}

/** Makes clients create, change, delete and exceed quotas on the paths that they write to (D5). */
function narrowQuotas(scenario: Scenario): Scenario {
  const busy = withWorkload(scenario, { thinkUs: 100 * millisecondUs, names: 2 })
  const quotas = drawQuotaActivities(busy)
  return { ...busy, activities: [...busy.activities, ...quotas].sort((a, b) => a.at - b.at) }
}

/** Overrides workload settings and regenerates the activities, which drops any planned reconfigurations. */
function withWorkload(scenario: Scenario, changes: Partial<WorkloadProfile>): Scenario {
  const workload = { ...scenario.workload, ...changes }
  const activities = drawActivities(scenario.seed, workload, scenario.faultyUs)
  return { ...scenario, workload, activities }
}
