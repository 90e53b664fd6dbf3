/**
 * Builds the log that `restore()` writes when it restores a backup of an empty tree. The log has a very high epoch that
 * is promised to no leader, and one synthetic page (batch of txns). Every peer of a run gets the same log.
 */
import {
  epochOf,
  makeZxid,
  noPage,
  noSession,
  type LogRecord,
  type Member,
  type PageCodec,
  type PageEnd,
} from '@conclave/core/internal'

const backupEpoch = 10_000

/** Returns the records of a restored log. */
export function restoredLog(codec: PageCodec, members: readonly Member[]): readonly LogRecord[] {
  const header = { timeMs: 0, session: noSession, requestId: 0 }
  const page = codec.encode({
    first: makeZxid(backupEpoch, 1),
    previous: noPage,
    reconfigures: false,
    txns: [{ ...header, type: 'check', path: '/' }],
  })
  return [
    { type: 'accepted-epoch', epoch: backupEpoch, leader: 0 },
    { type: 'configuration', configuration: { ensembleId: 1, version: 1, members } },
    { type: 'page', page },
    { type: 'current-epoch', epoch: backupEpoch },
  ]
}

/** Returns true if a log that ends here has no page of a leader: it is empty, or only restored. */
export function isBeforeFounding({ last }: PageEnd): boolean {
  return last === 0 || epochOf(last) === backupEpoch
}
