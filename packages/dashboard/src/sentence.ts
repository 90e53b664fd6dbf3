/** Builds the dashboard's headline: the state of the ensemble in one sentence, as this peer sees it. */
import { quorumOf, type PeerId, type Quorum } from '@conclave/core/internal'
import type { PeerMember, Status } from 'conclave'
import { currentOutageOf, waitsForStorage } from 'conclave/internal-host'
import { capitalized, numberWord, peers } from './words.ts'

const lossShownMs = 3_600_000

/** The current leader's term, as this peer has observed it. */
export interface LeaderTerm {
  readonly leader: number
  readonly epoch: number
  readonly sinceMs: number
  /** False if the leader may have begun earlier, before this peer followed it. */
  readonly isExact: boolean
}

/** The headline. Numeric parts are timestamps, in ms since 1970. */
export interface Sentence {
  /**
   * `good`: all voters are up. `warning`: fault tolerance is reduced. `bad`: no writes, or a second ensemble is active.
   */
  readonly tone: 'good' | 'warning' | 'bad'
  readonly parts: readonly (string | number)[]
}

/** The facts of a status that the sentence uses. */
export type SentenceStatus = Pick<Status, 'id' | 'leader' | 'ready' | 'members' | 'silentVoters'> &
  Partial<
    Pick<
      Status,
      | 'otherEnsembles'
      | 'directoryId'
      | 'failuresTolerated'
      | 'missingVoters'
      | 'pair'
      | 'changes'
      | 'backup'
    >
  >

/** Says who leads, who is missing, and how many more voters may fail. */
export function sentenceOf(status: SentenceStatus, term?: LeaderTerm, nowMs = Infinity): Sentence {
  const { leader, ready, silentVoters: silent } = status
  if (status.otherEnsembles?.some(({ hasLeader }) => hasLeader) === true) {
    return { tone: 'bad', parts: ['A second ensemble works: locks and jobs exist twice'] }
  }
  // A replica without a server id has no links, so it knows nothing about the voters.
  if (status.id === 0) return { tone: 'bad', parts: ['This replica is not a member yet'] }
  if (waitsForStorage(status)) {
    const outage = currentOutageOf(status)
    const since = outage === undefined ? [] : [' since ', outage.sinceMs]
    return { tone: 'bad', parts: ['Writes wait for the shared storage', ...since] }
  }
  const voters = status.members.filter(({ role }) => role === 'voter')
  const present = voters.map(({ id }) => id).filter((id) => !silent.includes(id))
  const quorum = quorumFor(voters)
  // A voter that has lost its vote for its silence counts, but no quorum needs it.
  const absent = [...new Set([...silent, ...(status.missingVoters ?? [])])]
  const total = present.length + absent.length
  const count = `${present.length} of ${total} ${total === 1 ? 'voter' : 'voters'}`
  if (!ready && leader !== undefined && quorum.includes(present)) {
    return { tone: 'bad', parts: [`This replica is not ready: ${count}, peer ${leader} leads`] }
  }
  if (!ready || leader === undefined) {
    if (status.pair === undefined || silent.length !== 1)
      return withoutLeader(count, quorum, present, silent)
    const wait = 'Writes wait until it is back, or this replica gets the casting vote'
    return { tone: 'bad', parts: [`No quorum: ${doNotAnswer(silent)}. ${wait}`] }
  }
  const isSince = term !== undefined && term.leader === leader
  const since = isSince ? [' since ', term.sinceMs, term.isExact ? '' : ' or earlier'] : []
  const leads = [`peer ${leader} leads`, ...since]
  // With discovery, prefer the peer's own count: `present` includes voters that are connected but not synced yet, for
  // example after a restart.
  const tolerated = status.directoryId === undefined ? undefined : status.failuresTolerated
  const spare = tolerated ?? mayFail(quorum, present)
  if (absent.length === 0) {
    const loss = recentLoss(status, nowMs)
    const isReduced = spare < (status.pair === undefined ? mayFail(quorum, present) : 1)
    return {
      tone: isReduced || loss.length > 0 ? 'warning' : 'good',
      parts: [`${count}, `, ...leads, `, ${numberWord(spare)} may fail without an outage`, ...loss],
    }
  }
  const rest = spare === 0 ? 'no other may fail' : `${numberWord(spare)} more may fail`
  return { tone: 'warning', parts: [`${count}: ${doNotAnswer(absent)}, `, ...leads, `, ${rest}`] }
}

/** Names a peer that was removed for its silence, if no change has followed. One that has voted only briefly is not missed. */
function recentLoss({ changes: [last] = [] }: SentenceStatus, nowMs: number): Sentence['parts'] {
  const id = last && /(\d+) was silent/.exec(last.cause)?.[1]
  if (last === undefined || id === undefined || nowMs - last.atMs > lossShownMs) return []
  return [`. Peer ${id} has stopped answering, and was removed at `, last.atMs]
}

function withoutLeader(
  count: string,
  quorum: Quorum,
  present: readonly number[],
  silent: readonly number[],
): Sentence {
  if (quorum.includes(present)) {
    const but = silent.length === 0 ? '' : `, without ${peers(silent)}`
    return { tone: 'bad', parts: [`No leader yet: ${count} elect one${but}`] }
  }
  const missing = missingCount(quorum, present, silent)
  const some = `${numberWord(missing)} of them ${missing === 1 ? 'is' : 'are'}`
  const all = silent.length === 1 ? 'it is' : 'they are'
  const back = missing < silent.length ? some : all
  const parts = [`No quorum: ${doNotAnswer(silent)}. Writes wait until ${back} back`]
  return { tone: 'bad', parts }
}

function doNotAnswer(silent: readonly number[]): string {
  return `${peers(silent)} ${silent.length === 1 ? 'does' : 'do'} not answer`
}

/** Returns the smallest number of silent voters whose return would restore the quorum. */
function missingCount(
  quorum: Quorum,
  present: readonly number[],
  silent: readonly number[],
): number {
  for (let count = 1; count < Math.min(silent.length, maxTried + 1); count += 1) {
    for (const some of subsets(silent, count)) {
      if (quorum.includes([...present, ...some] as PeerId[])) return count
    }
  }
  return silent.length
}

/** The largest subset size to search. Weighted quorums are checked by brute force, which grows exponentially. */
const maxTried = 3

/** Returns how many voters may fail, whichever they are. */
function mayFail(quorum: Quorum, present: readonly number[]): number {
  if ('size' in quorum && typeof quorum.size === 'number') return present.length - quorum.size
  for (let count = 1; count <= maxTried; count += 1) {
    for (const failed of subsets(present, count)) {
      const left = present.filter((id) => !failed.includes(id))
      if (!quorum.includes(left)) return count - 1
    }
  }
  return maxTried
}

function* subsets(items: readonly number[], count: number, from = 0): Generator<number[]> {
  if (count === 0) yield []
  for (let at = from; count > 0 && at < items.length; at += 1) {
    for (const rest of subsets(items, count - 1, at + 1)) yield [items[at] ?? 0, ...rest]
  }
}

function quorumFor(voters: readonly PeerMember[]): Quorum {
  return quorumOf(
    voters.map(({ id, weight, group }) => ({
      id: id,
      role: 'voter' as const,
      ...(weight === undefined ? {} : { weight }),
      ...(group === undefined ? {} : { group }),
    })),
  )
}

/** Returns the sentence as text. */
export function sentenceText({ parts }: Sentence, time: (ms: number) => string): string {
  return capitalized(parts.map((part) => (typeof part === 'number' ? time(part) : part)).join(''))
}
