/** Turns the status of a peer into the reasons why its calls wait. */
import type { WaitReason } from '../platform/wait-reports.ts'
import type { Status } from './peer.ts'

export function waitReasonsOf(status: Status): readonly WaitReason[] {
  const { ready, reason, silentVoters, refusals, members, discoveryFailure } = status
  // Rounds and votes change all the time, and so does the cause of the last election, which is in brackets.
  const state = ready
    ? named('the peer is ready, but no answer comes: check the load and the disks of the peers')
    : { key: reason.replace(/\(.*|[\d, ]+/gs, ''), text: reason }
  const silent = members
    .filter(({ id }) => !ready && silentVoters.includes(id))
    // A refusal says more about such a voter.
    .filter(({ id }) => !refusals.some((text) => text.startsWith(`peer ${String(id)} (`)))
    .map(({ id, host, port }) =>
      named(`no link to voter ${String(id)} at ${String(host)}:${String(port)}`),
    )
  // Each connection comes from another port.
  const refused = refusals.map((text) => ({ key: text.replace(/:\d+(?=[) ])/, ''), text }))
  const failing =
    discoveryFailure === undefined || reason.includes(discoveryFailure)
      ? []
      : [named(`discovery fails: ${discoveryFailure}`)]
  return [state, ...silent, ...refused, ...failing]
}

function named(text: string): WaitReason {
  return { key: text, text }
}
