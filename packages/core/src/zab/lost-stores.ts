/**
 * Detects stores that may have lost promises and acknowledged writes, because they are empty, corrupt or restored from
 * a backup (Z19). Builds the advice for the operator if the other voters are not a quorum.
 *
 * The first page that an ensemble logs, its founding page, lists its members. A log without that page is empty, or
 * holds only a restored backup, from which the member list was removed. Either way it has acknowledged no write of the
 * current ensemble. So a restored store needs no special marker.
 */
import type { Quorum } from '../ensemble/quorum.ts'
import type { PeerId } from '../ids.ts'
import type { History } from './history.ts'
import type { StateMachine } from './state-machine.ts'

const contents = ['nothing', 'no page', 'a restored backup', 'pages of the ensemble'] as const

/**
 * What is in a voter's log, from the least to the most. `nothing` also stands for a log that does
 * not count, because it was corrupt or others have more.
 */
export type LogContent = (typeof contents)[number]

/**
 * Returns a message for the operator if too many voters have lost data to leave a quorum, otherwise `null`. A voter has
 * lost data if its `LogContent` ranks below the best known. `contentOf` returns `null` if the content is unknown.
 */
export function lostQuorum(
  voters: readonly PeerId[],
  quorum: Quorum,
  contentOf: (voter: PeerId) => LogContent | null,
): string | null {
  const amounts = voters.map((voter) => contents.indexOf(contentOf(voter) ?? 'nothing'))
  const most = Math.max(contents.indexOf('no page'), ...amounts)
  const isLost = (voter: PeerId, index: number): boolean =>
    contentOf(voter) !== null && (amounts[index] ?? most) < most
  const lost = voters.filter(isLost)
  const left = voters.filter((voter) => !lost.includes(voter))
  if (lost.length === 0 || quorum.includes(left)) return null
  if (voters.length === 1) {
    return (
      'the store was corrupt and is quarantined, and no other peer has its data: restore a backup ' +
      'into a new directory, which loses all later writes, or start again with an empty one; ' +
      'pass minToken if you use fencing tokens. `conclave salvage` makes a backup of what is left'
    )
  }
  return (
    `the stores of voters ${lost.join(', ')} are corrupt, empty or newly restored, and no quorum ` +
    'is left that has the data: close all peers, back up the directory of a peer that still has ' +
    'it (conclave backup --dir, or backupDirectory()), and restore that file into a new directory ' +
    'at each peer; if no peer has the data, restore your latest backup'
  )
}

/** Returns true if the history has the page with the founding members, applied or not. */
export function hasFoundingPage(
  history: History,
  machine: Pick<StateMachine, 'configuration' | 'end'>,
): boolean {
  if (history.isEmpty) return false
  if (machine.configuration !== null) return true
  // While a received snapshot is not in use yet, its content is unknown (`waiting` is `undefined`), so assume that it
  // has the founding page.
  const waiting = history.pagesAfter(machine.end.last)
  return waiting === undefined || waiting.some((page) => page.reconfigures)
}
