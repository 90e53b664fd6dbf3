/**
 * Orders the states of a value's znode, which come from reads, writes and a watch. Their zxids count only within one session,
 * because a restore between two sessions takes the znode back, and can give the same zxid to another write.
 */
import type { Session, Stat } from '@conclave/core'

export class LatestState {
  #session: Session | undefined
  #stat: Stat | undefined

  /** Returns true if a state that this session has seen replaces the latest one. */
  isNew({ mzxid, mtime }: Stat, session: Session): boolean {
    const latest = this.#stat
    if (latest === undefined || mzxid > latest.mzxid) return true
    const isLaterSession = session !== this.#session && !session.alive.aborted
    return isLaterSession && (mzxid !== latest.mzxid || mtime !== latest.mtime)
  }

  /** Makes a state the latest one if it is new, and returns whether it is. A missing znode (`undefined`) leaves the zxid of its own session. */
  advance(stat: Stat | undefined, session: Session): boolean {
    const isNew = stat === undefined ? session !== this.#session : this.isNew(stat, session)
    if (isNew) this.#stat = stat
    if (!session.alive.aborted) this.#session = session
    return isNew
  }
}
