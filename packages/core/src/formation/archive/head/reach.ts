/** Compares how far a head and a peer have come. */
import type { LogPosition } from '../../../step/announcement.ts'
import type { Head } from '../../../step/archive.ts'
import type { Zxid } from '../../../zxid.ts'

export function reachOf({ epoch, chain }: Head): LogPosition {
  return { epoch, last: chain?.end.last ?? (0 as Zxid) }
}

/** A head that knows more than a voter shows that its disk is an older copy, or that a record of the vote is lost. */
export function isAhead(head: LogPosition, voter: LogPosition): boolean {
  return head.epoch > voter.epoch || head.last > voter.last
}
