/**
 * A peer's wait until the archive has its writes, for durable calls. The peer asks each leader until one answers.
 * save-requests.ts has the leader's side.
 */
import type { ArchiveOptions } from '../../../step/archive.ts'
import { Throttle } from '../../../throttle.ts'
import type { ZabState } from '../../../zab/state.ts'
import type { Zab } from '../../../zab/zab.ts'
import type { Zxid } from '../../../zxid.ts'
import type { SaveReply } from './save-requests.ts'
import { rewarnMs } from '../support/timing.ts'

interface SaveParts {
  readonly state: ZabState
  readonly zab: Zab
  readonly options: ArchiveOptions
}

export class Saves {
  savedUpTo = 0 as Zxid
  /** What this peer asks of its leader, which may be itself. */
  wantedUpTo = 0 as Zxid
  readonly #parts: SaveParts
  /** The last request that the current leader has got. */
  #sentUpTo = 0
  #failure: string | undefined
  readonly #warnings = new Throttle(rewarnMs)

  constructor(parts: SaveParts) {
    this.#parts = parts
  }

  get isWaiting(): boolean {
    return this.wantedUpTo > this.savedUpTo
  }

  /** Why the wait does not end, if that is known. */
  get failure(): string | undefined {
    return this.isWaiting ? this.#failure : undefined
  }

  /** Why the leader that this peer follows cannot save. */
  get leaderFailure(): string | undefined {
    return this.#parts.zab.isFollowing ? this.#failure : undefined
  }

  request(upTo: Zxid): void {
    if (upTo > this.wantedUpTo) this.wantedUpTo = upTo
  }

  onReply({ upTo, failure }: SaveReply): void {
    this.#failure = failure ?? undefined
    this.#confirm(upTo)
  }

  /** The leader has no archive. A rollout that adds one must finish, so nothing waits. */
  onRefusal(): void {
    const { state, options } = this.#parts
    this.#confirm(this.wantedUpTo)
    if (!this.#warnings.admits(state.nowMs)) return
    const message = `the leader lacks the option backup, so nothing is uploaded to ${options.label}, and durable work does not wait. That is normal during a rollout that adds the option. Otherwise give it to every replica`
    state.output.add({ type: 'warn', code: 'CONCLAVE_BACKUP_FAILED', message })
  }

  step(): void {
    const { state, zab } = this.#parts
    const leader = zab.followed
    if (leader === 0) this.#sentUpTo = 0
    if (leader === 0 && zab.servedLearners === null) this.#failure = undefined
    if (leader === 0 || !this.isWaiting || this.#sentUpTo === this.wantedUpTo) return
    this.#sentUpTo = this.wantedUpTo
    state.send(leader, { type: 'save-request', upTo: this.wantedUpTo })
  }

  #confirm(upTo: number): void {
    if (upTo <= this.savedUpTo) return
    this.savedUpTo = upTo as Zxid
    this.#parts.state.output.add({ type: 'saved', upTo: this.savedUpTo })
  }
}
