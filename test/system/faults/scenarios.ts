/** The scenarios: each fault on a leader or on a follower, and combinations of faults. */
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { sleep } from '../../support/processes/waiting.ts'
import type { Ensemble, EnsembleShape } from './ensemble.ts'
import { faults, type Fault, type FaultName } from './faults.ts'
import type { PeerProcess } from './peer-process.ts'
import type { Random } from './random.ts'

/**
 * Causes faults and ends them. Resolves with the peers that had none: their clients must have
 * continued.
 */
export type Disturb = (ensemble: Ensemble, random: Random) => Promise<readonly PeerProcess[]>

export interface Scenario extends EnsembleShape {
  readonly name: string
  readonly disturb: Disturb
}

/** Returns the ensemble that this fault needs. */
export function needsOf(fault: Fault): EnsembleShape {
  return {
    network: fault.network ?? 'loopback',
    shim: fault.needsShim === true,
    ...(fault.needsDisk === true ? { diskMib: 48 } : {}),
  }
}

const lastsMs = 3_000

/** Causes one fault and ends it after a while. */
function single(
  name: FaultName,
  role: 'leader' | 'follower',
  ms = lastsMs,
  more: Partial<Scenario> = {},
): Scenario {
  const fault: Fault = faults[name]
  return {
    name: `${name} ${role}`,
    ...needsOf(fault),
    ...more,
    async disturb(ensemble, random) {
      const target = await ensemble[role]()
      const hit = (await fault.hit?.(ensemble, target)) ?? [target]
      const undo = await fault.inflict(ensemble, target, random)
      await sleep(ms)
      await undo()
      return ensemble.peers.filter((peer) => !hit.includes(peer))
    },
  }
}

/** Restarts the peers one by one, the leader last. */
const rolling: Disturb = async (ensemble, random) => {
  const leader = await ensemble.leader()
  for (const peer of [...ensemble.others(leader), leader]) {
    const undo = await faults.closed.inflict(ensemble, peer, random)
    await undo()
    await ensemble.ready()
  }
  return []
}

/** Kills all peers at once, so that only their disks remember anything. */
const allAtOnce: Disturb = async (ensemble, random) => {
  const undos = await Promise.all(
    ensemble.peers.map((peer) => faults.killed.inflict(ensemble, peer, random)),
  )
  await Promise.all(undos.map((undo) => undo()))
  return []
}

const allStopped: Disturb = async (ensemble, random) => {
  const undos = await Promise.all(
    ensemble.peers.map((peer) => faults.stopped.inflict(ensemble, peer, random)),
  )
  await sleep(6_000)
  await Promise.all(undos.map((undo) => undo()))
  return []
}

/** Keeps a follower down until it needs a snapshot, while writes continue; then once more. */
const snapshots: Disturb = async (ensemble, random) => {
  const target = await ensemble.follower()
  await sleep(2_000)
  for (let count = 0; count < 2; count += 1) {
    const undo = await faults.killed.inflict(ensemble, target, random)
    await sleep(4_000)
    await undo()
    // The next kill often comes while the follower still receives the snapshot.
    await sleep(random.integer(0, 1_000))
  }
  await ensemble.ready()
  const databases = readdirSync(join(target.dir, 'snapshot'))
  if (databases.every((name) => name === '1')) throw new Error('there was no SNAP')
  return ensemble.others(target)
}

/** Kills each new leader as soon as it is established. */
const leaderAfterLeader: Disturb = async (ensemble, random) => {
  for (let count = 0; count < 4; count += 1) {
    const leader = await ensemble.leader()
    const undo = await faults.killed.inflict(ensemble, leader, random)
    await undo()
  }
  return []
}

/** Kills the leader while the other two cannot hear each other: there is no quorum without it. */
const bridgeElects: Disturb = async (ensemble, random) => {
  const leader = await ensemble.leader()
  const undo = await faults.bridge.inflict(ensemble, leader, random)
  const restart = await faults.killed.inflict(ensemble, leader, random)
  await sleep(2_000)
  await restart()
  await ensemble.leader()
  await sleep(lastsMs)
  await undo()
  return []
}

/** The leader's disk fails while a follower is down, so there is no quorum for a while. */
const diskOfTwo: Disturb = async (ensemble, random) => {
  const leader = await ensemble.leader()
  const [follower, other] = ensemble.others(leader)
  if (follower === undefined || other === undefined) throw new Error('there are no followers')
  const restart = await faults.killed.inflict(ensemble, follower, random)
  const undo = await faults['sync-refused'].inflict(ensemble, leader, random)
  await sleep(1_000)
  await restart()
  await undo()
  return []
}

const withOpen: readonly Scenario[] = [
  single('killed', 'leader'),
  single('killed', 'follower'),
  { name: 'killed all', network: 'loopback', disturb: allAtOnce },
  { name: 'killed leader after leader', network: 'loopback', disturb: leaderAfterLeader },
  { name: 'rolling restart', network: 'loopback', disturb: rolling },
  // Longer than the timeout of the sessions on this peer, so they have expired when it continues.
  single('stopped', 'leader', 7_000),
  single('stopped', 'follower', 7_000),
  { ...single('stopped', 'leader', 600), name: 'stopped briefly leader' },
  { name: 'stopped all', network: 'loopback', disturb: allStopped },
  single('loop-stalled-2s', 'leader'),
  single('loop-stalled-2s', 'follower'),
  single('loop-stalled-5s', 'leader', 5_000),
  single('loop-stalled-12s', 'leader', 12_000),
  single('loop-stalled-12s', 'follower', 12_000),
  single('mute', 'leader', 5_000),
  single('deaf', 'leader', 5_000),
  single('mute-to-one', 'leader', 5_000),
  single('deaf-to-one', 'leader', 5_000),
  single('isolated', 'leader', 7_000),
  single('isolated', 'follower', 7_000),
  { ...single('bridge', 'leader'), disturb: bridgeElects },
  single('bridge', 'follower', 5_000),
  single('unplugged', 'leader', 5_000),
  single('flapping', 'leader', 5_000),
  single('flapping', 'follower', 5_000),
  single('reset', 'leader'),
  single('narrowed', 'follower', 5_000, { valueBytes: 16_384 }),
  single('narrowed', 'leader', 5_000, { valueBytes: 16_384 }),
  single('delayed', 'leader', 5_000),
  single('slow', 'follower', 5_000, { valueBytes: 4_096 }),
  single('cut', 'leader', 5_000),
  single('corrupted', 'leader', 5_000),
  single('corrupted', 'follower', 5_000),
  single('write-refused', 'leader'),
  single('write-refused', 'follower'),
  single('sync-refused', 'leader'),
  single('sync-refused', 'follower'),
  { ...single('sync-refused', 'leader'), name: 'disk of two', disturb: diskOfTwo },
  single('sync-stalled', 'leader', 4_000),
  single('sync-stalled', 'follower', 4_000),
  single('disk-full', 'leader'),
  single('disk-full', 'follower'),
  single('out-of-files', 'leader'),
  single('out-of-files', 'follower'),
  single('clock-ahead', 'leader'),
  single('clock-behind', 'leader'),
  single('clock-ahead', 'follower'),
  single('rotten-segment', 'follower'),
  single('rotten-segment', 'leader'),
  single('rotten-table', 'follower'),
  single('rotten-journal', 'follower'),
  single('rotten-manifest', 'follower'),
  single('rotten-current', 'follower'),
  single('rotten-identity', 'follower'),
  single('emptied', 'follower'),
  single('emptied', 'leader'),
  {
    name: 'snapshots while writes continue',
    network: 'loopback',
    limits: { maxRetainedBytes: 64 * 1024, maxWindowBytes: 32 * 1024, checkpointMs: 500 },
    disturb: snapshots,
  },
]

/** These also run with `share()`: each kind of fault once. `--share` runs any other one so. */
const alsoShared = [
  'killed leader',
  'killed all',
  'rolling restart',
  'stopped leader',
  'loop-stalled-5s leader',
  'isolated leader',
  'flapping follower',
  'corrupted leader',
  'sync-refused leader',
  'sync-stalled follower',
  'disk-full follower',
  'clock-ahead leader',
  'rotten-segment follower',
  'emptied leader',
  'snapshots while writes continue',
]

export const scenarios: readonly Scenario[] = [
  ...withOpen,
  ...withOpen
    .filter(({ name }) => alsoShared.includes(name))
    .map((one) => ({ ...one, name: `shared: ${one.name}`, shares: true })),
]
