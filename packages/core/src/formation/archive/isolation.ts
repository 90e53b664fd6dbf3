/** What a leader does if its lease (lease.ts) has run out, and it does not reach the archive. */
import type { ArchiveOptions } from '../../step/archive.ts'
import type { ZabState } from '../../zab/state.ts'
import type { Zab } from '../../zab/zab.ts'
import { nameOf } from '../support/notices.ts'
import type { HeadAccess } from './head-access.ts'
import type { Lease } from './lease.ts'
import { describeBlocker, type ArchiveBlocker } from './reasons.ts'
import { pollMs } from './timing.ts'

interface IsolationParts {
  readonly state: ZabState
  readonly zab: Zab
  readonly options: ArchiveOptions
  readonly access: HeadAccess
}

export class Isolation {
  readonly #parts: IsolationParts
  readonly #lease: Lease
  #sinceMs = Infinity
  #hasWarned = false
  #hasHandedOver = false

  constructor(parts: IsolationParts, lease: Lease) {
    this.#parts = parts
    this.#lease = lease
  }

  /** Why this peer's leader does not serve, if it is isolated. */
  get blocker(): ArchiveBlocker | null {
    const { zab, access, options } = this.#parts
    const { failure } = access
    if (this.#lease.hasLeaderNone)
      return { type: options.stopsInOutage ? 'leader-stopped' : 'leader-isolated' }
    if (failure === undefined || zab.servedLearners === null || this.#lease.isHeld) return null
    if (options.stopsInOutage) return { type: 'stopped', failure }
    const missed = this.#lease.missed.map(({ address }) => nameOf(address))
    return missed.length === 0 ? null : { type: 'isolated', failure, missed }
  }

  /** Warns, and lets the next voter lead, which may reach the archive. Each peer does that once for each outage. */
  step(isExiting: boolean): void {
    const { state, zab, options, access } = this.#parts
    // After a cancelled exit, pings can renew the lease only in a later epoch (U15).
    if (this.#lease.isSurrendered && !isExiting && access.failure !== undefined)
      return zab.endEpoch()
    const { id, nowMs, voters, outbox } = state
    const { blocker } = this
    if (this.#lease.isHeld) this.#hasWarned = this.#hasHandedOver = false
    const isOwn = blocker?.type === 'isolated' || blocker?.type === 'stopped'
    this.#sinceMs = isOwn ? Math.min(this.#sinceMs, nowMs) : Infinity
    if (blocker === null || this.#hasHandedOver || nowMs < this.#sinceMs + pollMs) return
    const message = `this replica ${describeBlocker(blocker, options.label)}`
    if (!this.#hasWarned) outbox.add({ type: 'warn', code: 'CONCLAVE_BACKUP_FAILED', message })
    this.#hasWarned = true
    const synced = voters.filter((one) => zab.syncedLearners.includes(one))
    const next = synced.find((one) => one > id) ?? synced[0]
    this.#hasHandedOver = next !== undefined
    if (next !== undefined) zab.handOver(next)
  }
}
