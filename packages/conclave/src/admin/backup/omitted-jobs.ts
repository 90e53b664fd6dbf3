/**
 * The tail of a long queue is in a table of the database, so a copy of the tree lacks its jobs. Whatever makes or restores such a
 * copy refuses, and names those queues.
 */
import { CoordinationError, type Replica, type ZnodeRecord } from '@conclave/core/internal'
import { tailIn, tailZnodeName, type CopiedTail } from '@conclave/recipes'
import { flagOption, type Bag } from '@conclave/runtime'
import type { ZnodeSearch } from '@conclave/storage'

/** The option of the functions that copy or restore the data of a service. */
export interface TailOptions {
  /**
   * Continues although jobs wait in the tail of a queue, which is in a table of PostgreSQL and not among the znodes. Those jobs are
   * left out. Default: false, so the call rejects with `NOT_EMPTY`, and names the queues.
   */
  readonly withoutTails?: boolean | undefined
}

/** Jobs that a backup lacks, because they were in the tail of a queue. */
export interface OmittedJobs {
  /** The path of the queue. */
  readonly queue: string
  /** The number of those jobs. */
  readonly jobCount: number
}

/** What each action would do to the jobs, and what avoids that. */
const consequences = {
  copy: 'the copy would lack them: back up the whole database with pg_dump, or wait until they have run',
  move: 'the move would leave them behind: wait until they have run',
  restore:
    'the database no longer has them as they were: restore a dump of the whole database, or choose data without a tail',
}

/** Throws `NOT_EMPTY` if there are any. */
export function refuseOmitted(
  tails: readonly OmittedJobs[],
  action: keyof typeof consequences,
): void {
  if (tails.length === 0) return
  const counts = tails.map(({ queue, jobCount }) => `${jobCount} of ${queue}`).join(', ')
  const message = `the data has queues with jobs in a table of PostgreSQL (${counts}), and ${consequences[action]}. To continue without those jobs, pass --without-tails, or in code withoutTails: true`
  throw new CoordinationError('NOT_EMPTY', message)
}

export function withoutTailsIn(options: Bag): boolean {
  return flagOption(options['withoutTails'], 'withoutTails')
}

/** Returns the tails that have jobs. */
export function tailsAmong(znodes: Iterable<Pick<ZnodeRecord, 'path' | 'data'>>): CopiedTail[] {
  const tails: CopiedTail[] = []
  for (const znode of znodes) {
    const isCandidate = znode.path.endsWith(tailZnodeName) && znode.data !== null
    const tail = isCandidate ? tailIn(znode.path, znode.data) : undefined
    if (tail !== undefined && tail.jobCount > 0) tails.push(tail)
  }
  return tails
}

export function tailsOf({ tree }: Replica): CopiedTail[] {
  return tailsAmong(tree.znodes())
}

/** Finds them in a file while it is read. */
export function searchForTails(onFound: (tails: CopiedTail[]) => void): ZnodeSearch {
  return { name: tailZnodeName, onFound: (znodes) => onFound(tailsAmong(znodes)) }
}
