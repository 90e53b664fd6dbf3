/** Checks U1 of docs/internals/PROTOCOL.md: once an ensemble has written, no other one writes, or has a session that could hold a lock. */
import type { Head } from '@conclave/core/internal'
import type { Session } from 'conclave'
import type { Bucket } from '../archive/bucket.ts'
import type { Pod, Service } from '../recovery/service.ts'
import type { Write } from '../oracle.ts'
import { Excuses } from './excuses.ts'

export class Warden {
  /** Excuses no overlap (U8). */
  isStrict = false
  readonly #service: Service
  readonly #bucket: Bucket
  /** The last write of each session. */
  readonly #holders = new Map<Session, Write>()
  /** When each ensemble has first written. */
  readonly #firstMs = new Map<number, number>()
  readonly #excuses: Excuses
  /** The ensembles whose overlap was excused. */
  readonly #excused = new Set<number>()

  /** Extends the hooks that the auditor has set. */
  constructor(service: Service, bucket: Bucket) {
    this.#service = service
    this.#bucket = bucket
    this.#excuses = new Excuses(service, bucket)
    const { world } = service
    const [{ onHead }, { onWritten, also }] = [bucket, world.oracle]
    bucket.onHead = (head, before, pod) => {
      onHead(head, before, pod)
      if (before !== null) this.#onHead(head, before, pod)
    }
    world.oracle.onWritten = (write) => {
      if (world.serviceOf(write.replica) !== 'shop') return
      onWritten(write)
      this.#onWritten(write)
    }
    world.oracle.also = () => {
      if (!this.isStrict) this.#excuses.look()
      this.#checkSessions()
      also()
    }
  }

  #onHead({ claimant, lineage, finalAt, counter }: Head, before: Head, pod: Pod): void {
    const [owner = 0, former = 0] = [lineage.at(-1), before.lineage.at(-1)]
    if (this.isStrict) return
    if (owner !== former) this.#excuses.onTakeover(owner, former)
    if (claimant === 0) this.#excuses.onRenewal(owner, finalAt === counter)
    else if (claimant !== before.claimant && !before.isClosed && former !== 0)
      this.#excuses.onClaim(pod, claimant, former)
  }

  #onWritten(write: Write): void {
    const { ensembleId, session, sentMs } = write
    this.#holders.set(session, write)
    if (!this.#firstMs.has(ensembleId)) this.#firstMs.set(ensembleId, this.#service.world.nowMs)
    if (this.#replacedMs(ensembleId) < sentMs) this.#onOverlap(write, 'writes')
    this.#checkSessions()
  }

  #checkSessions(): void {
    for (const [session, write] of this.#holders) {
      if (write.replica.isPaused || this.#replacedMs(write.ensembleId) === Infinity) continue
      if (session.state === 'connected') this.#onOverlap(write, 'has a live session')
    }
  }

  /** Returns when a later owner has first written. */
  #replacedMs(ensembleId: number): number {
    if (this.#firstMs.size === 1) return Infinity
    const { database, head } = this.#bucket
    // A database forgets owners.
    const lineage = database ? [...this.#firstMs.keys()] : (head?.lineage ?? [])
    const later = lineage.slice(lineage.indexOf(ensembleId) + 1)
    return Math.min(...later.map((id) => this.#firstMs.get(id) ?? Infinity))
  }

  #onOverlap({ replica, ensembleId }: Write, what: string): void {
    const { world, referee } = this.#service
    const objection = this.isStrict
      ? 'Nothing excuses that.'
      : this.#excuses.objectionTo(ensembleId)
    if (objection !== null)
      return referee.fail(
        `U1: ${world.nameOf(replica)} ${what} beside the next owner. ${objection}`,
      )
    if (!this.#excused.has(ensembleId)) world.covered.push('a second owner')
    this.#excused.add(ensembleId)
  }
}
