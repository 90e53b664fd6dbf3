/** Checks U1 of docs/internals/PROTOCOL.md: once an ensemble has written, no other one writes, or has a session that could hold a lock. */
import type { Head } from '@conclave/core/internal'
import type { Session } from 'conclave'
import type { Bucket } from '../backup/bucket.ts'
import { factsOf, isClosing } from '../healing/referee.ts'
import type { Pod, Service } from '../healing/service.ts'
import type { Write } from '../oracle.ts'

export class Warden {
  /** Also forbids an overlap after the claim of a replica that the head does not name. */
  isStrict = false
  readonly #service: Service
  readonly #bucket: Bucket
  /** The last write of each session. */
  readonly #holders = new Map<Session, Write>()
  /** When each ensemble has first written. */
  readonly #firstMs = new Map<number, number>()
  /** The ensembles whose claim U1 does not cover, and those that they have replaced. */
  readonly #outsiders = new Set<number>()
  readonly #excused = new Set<number>()
  readonly #left = new Set<Pod>()

  /** Extends the hooks that the auditor has set. */
  constructor(service: Service, bucket: Bucket) {
    this.#service = service
    this.#bucket = bucket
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
      for (const pod of service.running.filter(isClosing)) this.#left.add(pod)
      this.#checkSessions()
      also()
    }
  }

  #onHead({ claimant, lineage }: Head, before: Head, pod: Pod): void {
    const [owner = 0, former = 0] = [lineage.at(-1), before.lineage.at(-1)]
    if (owner !== former && this.#outsiders.has(owner)) this.#excused.add(former)
    if (claimant === 0 || claimant === before.claimant || before.isClosed || former === 0) return
    const { directoryId } = factsOf(pod)
    const isNamed = before.profile?.members?.some((one) => one.directoryId === directoryId) === true
    this.#service.world.covered.push(`a claim of ${isNamed ? 'a member' : 'an outsider'}`)
    if (!this.isStrict && (!isNamed || this.#left.has(pod))) this.#outsiders.add(claimant)
  }

  #onWritten(write: Write): void {
    const { ensembleId, session, sentMs } = write
    this.#holders.set(session, write)
    if (!this.#firstMs.has(ensembleId)) this.#firstMs.set(ensembleId, this.#service.world.nowMs)
    if (this.#replacedMs(ensembleId) < sentMs) this.#fail(write, 'writes')
    this.#checkSessions()
  }

  #checkSessions(): void {
    for (const [session, write] of this.#holders) {
      if (write.replica.isPaused || this.#replacedMs(write.ensembleId) === Infinity) continue
      if (session.state === 'connected') this.#fail(write, 'has a live session')
    }
  }

  /** Returns when a later owner has first written. */
  #replacedMs(ensembleId: number): number {
    if (this.#excused.has(ensembleId) || this.#firstMs.size === 1) return Infinity
    const lineage = this.#bucket.head?.lineage ?? []
    const later = lineage.slice(lineage.indexOf(ensembleId) + 1)
    return Math.min(...later.map((id) => this.#firstMs.get(id) ?? Infinity))
  }

  #fail({ replica }: Write, what: string): void {
    const { world, referee } = this.#service
    referee.fail(`U1: ${world.nameOf(replica)} ${what} beside the next owner`)
  }
}
