/**
 * Explains from a peer's status why its calls are waiting. Each reason has a key, by which repeated reports are
 * suppressed.
 */
import { CoordinationError } from '@conclave/core/internal'
import type { Clock } from '@conclave/runtime'
import type { WaitReason } from '../../platform/wait-reports.ts'
import type { Status } from '../api/peer.ts'
import { explainedReason } from './explained-reason.ts'
import { refusalsOfMembers } from './refused-links.ts'
import { currentOutageOf, waitsForStorage } from './storage-wait.ts'

const noAnswer =
  'this replica is ready, but no answer comes: check the CPU load and the disks of the replicas'

export function waitReasonsOf(status: Status): readonly WaitReason[] {
  const { ready, reason, silentVoters, members, discoveryFailure } = status
  if (status.diskFailure !== undefined) return [named(status.diskFailure)]
  if (waitsForStorage(status) && (ready || currentOutageOf(status) !== undefined))
    return [
      named(`the service waits for its shared storage, and ${String(status.backup?.failure)}`),
    ]
  // Keep election rounds, votes and the cause in parentheses out of the key: they change constantly.
  const state = ready
    ? { ...named(noAnswer), isGuess: true }
    : { key: reason.replace(/\(.*|[\d, ]+/gs, ''), text: explainedReason(status) }
  const silent = members
    .filter(({ id, hasLeft }) => !ready && silentVoters.includes(id) && hasLeft !== true)
    .filter(({ host, port }) => !reason.includes(`${String(host)}:${String(port)}`))
    // Skip voters with a refused link: the refusal below is more specific.
    .filter(({ id }) => status.refusedPeers?.includes(id) !== true)
    .map(({ id, host, port }) =>
      named(`no link to voter ${String(id)} at ${String(host)}:${String(port)}`),
    )
  // Keep the source port out of the key: it differs for each connection.
  const refused = refusalsOfMembers(status).map((text) => ({
    key: text.replace(/:\d+(?=[) ])/, ''),
    text,
  }))
  const failing =
    discoveryFailure === undefined || reason.includes(discoveryFailure)
      ? []
      : [named(`discovery fails: ${discoveryFailure}`)]
  return [state, ...silent, ...refused, ...failing]
}

/** The peer's thread may be what has stalled, so an error waits only this long for its reasons. */
const maxExplainMs = 100

/** Adds the peer's reasons to the timeout of a new session. Returns any other error unchanged. */
export async function explainedTimeout(
  error: unknown,
  clock: Clock,
  askReasons: () => Promise<readonly WaitReason[]>,
): Promise<unknown> {
  if (!(error instanceof CoordinationError) || error.code !== 'TIMEOUT') return error
  const reasons = await new Promise<readonly WaitReason[]>((resolve) => {
    const giveUp = (): void => resolve([])
    void askReasons().then(resolve, giveUp).finally(clock.after(maxExplainMs, giveUp))
  })
  const why = reasons.map(({ text }) => text).filter((text) => !error.message.includes(text))
  if (why.length === 0) return error
  const message = `this replica has opened no session in time: ${why.join('; ')} (${error.message})`
  return new CoordinationError('TIMEOUT', message, { outcome: error.outcome, cause: error.cause })
}

function named(text: string): WaitReason {
  return { key: text, text }
}
