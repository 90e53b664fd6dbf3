/**
 * One round: starts an ensemble with its clients, causes a fault, ends it, waits until the ensemble
 * works as before, and checks the history of the clients.
 */
import { until } from '../../support/processes/waiting.ts'
import { Ensemble, type EnsembleOptions } from './ensemble.ts'
import { checkEvidence } from './oracle.ts'
import { committedLog } from './peer-logs.ts'
import type { PeerProcess } from './peer-process.ts'
import { nowUs, readRecordings, type Recorded } from './recorder.ts'
import type { ZnodeRead } from './read-all.ts'

export interface Round extends EnsembleOptions {
  /**
   * Causes the faults and ends them. Returns the peers that had none: their clients must have
   * continued.
   */
  readonly disturb: (ensemble: Ensemble) => Promise<readonly PeerProcess[]>
  /** The longest time that clients of a peer without a fault may wait for an acknowledged write. */
  readonly maxGapMs: number
}

const recoveryMs = 40_000
const progressMs = 20_000
const maxGrowthBytes = 256 * 2 ** 20

/** Runs the round and reports its figures. Throws everything that was wrong. */
export async function runRound(round: Round): Promise<void> {
  const { say } = round
  const ensemble = await Ensemble.found(round)
  let isSound = false
  try {
    await Promise.all(ensemble.peers.map((peer) => peer.begin()))
    await progress(ensemble)
    const memory = await Promise.all(ensemble.peers.map((peer) => peer.memory()))
    const fromUs = nowUs()
    const spared = await round.disturb(ensemble)
    await ensemble.ready(recoveryMs)
    await progress(ensemble)
    const upToUs = nowUs()
    const grown = await Promise.all(ensemble.peers.map((peer) => peer.memory()))
    await Promise.all(ensemble.peers.map((peer) => peer.end()))
    const { contents, lastApplied } = await atRest(ensemble)
    for (const peer of ensemble.peers) await peer.close()
    const recorded = readRecordings(ensemble.recordings)
    const log = await committedLog(
      ensemble.peers.flatMap((peer) => peer.keptLogs),
      lastApplied,
    )
    const wrong = [...ensemble.violations, ...checkEvidence({ ...recorded, contents, log }, say)]
    const gapMs = Math.max(0, ...spared.map((peer) => longestGapMs(peer, fromUs, upToUs)))
    const growth = Math.max(...grown.map((bytes, index) => bytes - (memory[index] ?? bytes)))
    say(
      `${tell(recorded)}; longest wait without a fault ${gapMs.toFixed(0)} ms; memory grew by ${mib(growth)}`,
    )
    if (gapMs > round.maxGapMs)
      wrong.push(`clients of a peer without a fault waited longer than ${round.maxGapMs} ms`)
    if (growth > maxGrowthBytes) wrong.push(`memory grew by ${mib(growth)}`)
    if (wrong.length > 0) throw new Error(wrong.slice(0, 20).join('\n'))
    isSound = true
  } finally {
    const kept = await ensemble.end(!isSound)
    if (kept !== undefined) say(`the files are in ${kept}`)
  }
}

/** V3: waits until clients of every peer have received acknowledgements of new writes. */
async function progress(ensemble: Ensemble): Promise<void> {
  const before = await Promise.all(ensemble.peers.map((peer) => peer.count()))
  await until(
    'the clients of every peer make progress',
    async () => {
      const counts = await Promise.all(ensemble.peers.map((peer) => peer.count()))
      return counts.every((count, index) => count >= (before[index] ?? 0) + 20)
    },
    progressMs,
  )
}

/**
 * V2, S5: waits until all ephemerals are deleted and every peer has the same state. All sessions
 * have ended.
 */
async function atRest(ensemble: Ensemble): Promise<{
  readonly contents: ReadonlyMap<number, readonly ZnodeRead[]>
  readonly lastApplied: number
}> {
  const [first] = ensemble.peers
  await until(
    'the ephemerals of ended sessions are deleted',
    async () => {
      const znodes = await first?.readAll()
      return znodes?.every(({ owner }) => owner === null) ?? false
    },
    20_000,
  )
  await ensemble.converged()
  const contents = new Map<number, readonly ZnodeRead[]>()
  for (const peer of ensemble.peers) contents.set(peer.id, await peer.readAll())
  return { contents, lastApplied: await ensemble.converged() }
}

/** Returns the longest time in which no client of this peer had a write acknowledged. */
function longestGapMs(peer: PeerProcess, fromUs: number, upToUs: number): number {
  const times = readRecordings(peer.recordings)
    .entries.flatMap((entry) => {
      if (entry.type !== 'call' || entry.outcome !== 'ok' || entry.returnedAt === null) return []
      const { type } = entry.operation
      return type === 'set' || type === 'create' ? [entry.returnedAt] : []
    })
    .filter((at) => at > fromUs && at < upToUs)
    .sort((a, b) => a - b)
  let [longest, last] = [0, fromUs]
  for (const at of [...times, upToUs]) {
    longest = Math.max(longest, at - last)
    last = at
  }
  return longest / 1_000
}

function tell({ entries, sessions }: Recorded): string {
  const count = (outcome: string): number =>
    entries.filter((entry) => entry.type === 'call' && entry.outcome === outcome).length
  const expired = sessions.filter(({ state }) => state === 'expired').length
  const events = entries.filter(({ type }) => type === 'event').length
  return (
    `${count('ok')} calls ok, ${count('not-applied')} not applied, ${count('unknown')} unknown, ` +
    `${events} events, ${expired} sessions expired`
  )
}

function mib(bytes: number): string {
  return `${(bytes / 2 ** 20).toFixed(0)} MiB`
}
