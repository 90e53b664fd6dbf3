/**
 * Tells from the answers of the members that an inherited head has named whether the database is theirs, or a copy.
 *
 * Invariant U16: a replica joins them only if they have written the head at its own origin, and cannot reach it now. After a
 * restart, members that can reach it name themselves again within seconds.
 */
import type { Announcement } from '../../../step/announcement.ts'
import type { Head, Inheritance } from '../../../step/archive.ts'
import { isAhead, reachOf } from './casting-vote.ts'
import { ownerOf } from '../head/own-data.ts'

export function judgeMembers(
  head: Head,
  origin: string,
  answers: readonly Announcement[],
): Pick<Inheritance, 'isServed' | 'isLockedOut'> {
  const served = answers.filter(({ leader }) => leader !== 0)
  // A follower that fails says nothing about its leader. Without a leader, only data that is no older is worth a wait.
  const deciding =
    served.length > 0
      ? served.filter(({ id, leader }) => id === leader)
      : answers.filter((one) => one.ensembleId === ownerOf(head) && !isAhead(reachOf(head), one))
  const isLockedOut =
    head.profile?.origin === origin &&
    deciding.length > 0 &&
    deciding.every(({ ownership }) => ownership?.isHeadFailing === true)
  return { isServed: served.length > 0, isLockedOut }
}
