/**
 * The life cycle of one holder or waiter in the lock table: enter, wait, own, leave.
 *
 * - Ownership starts only under a fresh lease, and after the session's values and caches have the previous owner's writes.
 * - A release is sent only once the session's writes since the grant are applied, whichever code has sent them (L8).
 */
import { CoordinationError } from '@conclave/core'
import {
  lockFlags,
  lockOps,
  recordPath,
  type LockLoss,
  type LockRefusal,
} from '@conclave/core/internal'
import { LinkedSignal, listen, wasAborted, type Abortable } from '../support/abort-signals.ts'
import { caughtUp } from '../support/ownership/copies.ts'
import type { OwnershipProof } from '../support/ownership/owner.ts'
import { certainty, releaseReason } from '../support/ownership/ownership.ts'
import { retry } from '../support/writes/retry.ts'
import type { Contender, ContenderQueue } from './queue.ts'
import type { Acquisition, Loss, Owned, QueueEntry, Turn } from './queue-entry.ts'
import type { ClientEntry, TableClient } from './table/table-client.ts'
import { refusalError } from './table/table-errors.ts'

/** `leaving`: its `leave` is sent, or will be part of the next list. */
type Phase = 'waiting' | 'granted' | 'leaving' | 'gone'

const noSources: readonly Abortable[] = []
const inDoubt =
  'the replicas that knew of the latest locks are gone, so the ensemble waits for the processes that may hold them, for up to their session timeout'

export class TableEntry implements QueueEntry, ClientEntry, Owned {
  readonly id: number
  readonly queue: ContenderQueue
  wasDeleted = false
  lapse: Loss | undefined
  /** True once the leader has answered. */
  hasEntered = false
  silenceReason: string | undefined
  readonly #client: TableClient
  readonly #flags: number
  #phase: Phase = 'waiting'
  #token = 0
  #refusal: LockRefusal | undefined
  #wasSent = false
  /** True from the first call of `leave`. Until its writes have settled, its phase stays. */
  #isLeaving = false
  #isLogged = false
  #isQueued = false
  /** Set from the beginning of the ownership. */
  #ending: LinkedSignal | undefined
  #writeCount = 0
  #wake: (() => void) | undefined
  #left: Promise<void> | undefined
  #onLeft: (() => void) | undefined
  #onReleased: (() => void) | undefined

  /** Enters the queue. End with `leave`. */
  constructor(client: TableClient, queue: ContenderQueue, flags: number) {
    this.id = client.nextId()
    this.queue = queue
    this.#client = client
    this.#flags = flags
    if (queue.session.alive.aborted) this.#phase = 'gone'
    else {
      client.add(this)
      this.list()
    }
  }

  get path(): string {
    return this.queue.path
  }

  get ending(): LinkedSignal {
    return this.#ending as LinkedSignal
  }

  get signal(): AbortSignal {
    return this.ending.signal
  }

  get token(): bigint {
    return BigInt(this.#token)
  }

  get proof(): OwnershipProof {
    return { path: recordPath(this.queue.path, this.#flags, this.#token), version: 0 }
  }

  get needsLease(): boolean {
    const isOwned = this.#ending !== undefined && this.#phase === 'granted' && !this.#isLeaving
    return isOwned && !this.#isLogged && this.lapse === undefined
  }

  /** Why the entry was turned away, if it was. */
  get refusal(): LockRefusal | undefined {
    return this.#refusal
  }

  finish(message: string): void {
    this.ending.abortLazily(() => releaseReason(message), 'asked')
  }

  async own({ what, onQueued }: Acquisition, signal: Abortable): Promise<Turn> {
    const { session } = this.queue
    const release = listen(signal, () => this.#wake?.())
    /** The batch that was sent for a fresh lease. */
    let renewal = Infinity
    try {
      for (;;) {
        signal.throwIfAborted()
        session.alive.throwIfAborted()
        if (this.#phase === 'gone') return this.#turnedAway(what)
        if (this.#phase === 'granted' && this.#hasLease(renewal)) {
          const certain = session.certain()
          const lagging = wasAborted(certain)
            ? certainty(session, signal)
            : caughtUp(session, certain, signal)
          if (lagging !== undefined) await lagging
          if (!signal.aborted && this.#begin(certain)) return this
          continue
        }
        if (this.#isQueued) onQueued?.()
        await new Promise<void>((resolve) => {
          this.#wake = resolve
          if (this.#phase !== 'granted') return
          renewal = Math.min(renewal, this.#client.conversation.nextNumber)
          this.#client.renew(resolve)
        })
      }
    } finally {
      release()
    }
  }

  leave(): Promise<void> {
    return (this.#left ??= new Promise((resolve) => {
      this.#startLeaving()
      if (this.#phase === 'gone') resolve()
      else this.#onLeft = resolve
    }))
  }

  leaveWhileCertain(): Promise<void> {
    return new Promise((resolve) => {
      this.#startLeaving()
      const certain = this.queue.session.certain()
      if (this.#phase === 'gone' || wasAborted(certain)) return resolve()
      this.#client.supervise(certain)
      this.#onReleased = resolve
    })
  }

  findHolder(): Promise<Contender | undefined> | undefined {
    if (!this.#isQueued) return undefined
    const first = this.queue.contenders(0, 1, { read: 'local' })
    return first.then(
      ([holder]) => (this.silenceReason === undefined ? holder : undefined),
      () => undefined,
    )
  }

  /** The methods from here on implement `ClientEntry`. */
  list(): void {
    if (this.#phase === 'leaving' && this.#token === 0) return
    const path = this.#client.line.root + this.queue.path
    const ops = this.#client.batchAs(this.queue.id, path.length)
    this.#wasSent ||= ops !== undefined
    if (this.#token === 0) return void ops?.push(lockOps.enter, this.id, path, this.#flags)
    const logged = this.#isLogged ? lockFlags.logged : 0
    const leaving = this.#phase === 'leaving' ? lockFlags.leaving : 0
    ops?.push(lockOps.claim, this.id, path, this.#flags | logged | leaving, this.#token)
  }

  repeatLeave(): void {
    if (this.#phase === 'leaving') this.#sendLeave()
  }

  onGranted(token: number): void {
    if (this.#phase !== 'waiting') return
    this.#phase = 'granted'
    this.#token = token
    this.hasEntered = true
    this.#wake?.()
  }

  onQueued(isInDoubt: boolean): void {
    this.hasEntered = this.#isQueued = true
    this.silenceReason = isInDoubt ? inDoubt : undefined
    this.#wake?.()
  }

  onLogged(): void {
    this.#isLogged = true
  }

  onLeft(): void {
    this.#phase = 'gone'
    this.#client.remove(this)
    this.#wake?.()
    this.#onLeft?.()
    this.#onReleased?.()
  }

  onLost(loss: LockLoss): void {
    // An entry that was leaving is missing if its `leave` has arrived. Only after a lapse can that hide another owner.
    this.wasDeleted = loss === 'revoked' || this.lapse !== undefined
    // That confirms the loss, so the leader need not remember it.
    this.#sendLeave()
    if (loss === 'revoked') {
      const { path } = this.queue
      const message = `the ownership of ${path} has ended: somebody has revoked it`
      this.#ending?.abort(new CoordinationError('NO_NODE', message, { path }))
    }
    this.onLeft()
  }

  onRefused(refusal: LockRefusal): void {
    this.#refusal = refusal
    this.onLeft()
  }

  onLapsed(): void {
    const { path } = this.queue
    const message = `the ownership of ${path} is no longer certain: the ensemble has not confirmed it within the session's timeout`
    this.lapse = { cause: new CoordinationError('SESSION_SUSPENDED', message, { path }) }
    this.#ending?.abort(this.lapse.cause)
  }

  onUncertain(reason: unknown): void {
    if (this.needsLease) this.lapse = { cause: reason }
    this.#ending?.abort(reason)
    this.#onReleased?.()
  }

  /** Returns true if the lease leaves the owner nearly all of its length, or is the best that one renewal could get. */
  #hasLease(renewal: number): boolean {
    const { lease } = this.#client.conversation
    if (this.#isLogged) return true
    return lease.number >= renewal ? lease.leftMs > 0 : lease.ageMs <= lease.renewalMs
  }

  #begin(certain: AbortSignal): boolean {
    if (this.#phase !== 'granted' || wasAborted(certain)) return false
    const client = this.#client
    client.supervise(certain)
    this.#writeCount = client.line.writeCount
    this.#ending = new LinkedSignal(noSources, () => client.poll(this.needsLease))
    if (!this.#ending.aborted) return true
    this.#ending = this.lapse = undefined
    return false
  }

  #turnedAway(what: string): Turn {
    const refusal = this.#refusal
    if (refusal === 'taken') return 'busy'
    if (refusal === undefined || refusal === 'znodes' || refusal === 'no-folder') return 'gone'
    throw refusalError(refusal, what, this.queue.path)
  }

  #startLeaving(): void {
    if (this.#isLeaving || this.#phase === 'gone') return
    // A lapse before the release must be known, also if the signal has aborted for another reason.
    if (this.needsLease) this.#client.poll()
    this.#isLeaving = true
    if (!this.#wasSent) return this.onLeft()
    if (this.#ending !== undefined) this.#client.onReleasing(this)
    const { line } = this.#client
    const hasWritten = this.#ending !== undefined && line.writeCount !== this.#writeCount
    const settled = hasWritten ? line.settleWrites() : undefined
    if (settled === undefined) return this.#release()
    settled
      .catch(() => retry(this.queue, async () => line.settleWrites()))
      .then(
        () => this.#release(),
        // The session has ended, and the entry with it.
        () => undefined,
      )
  }

  #release(): void {
    if (this.#phase === 'gone') return
    this.#phase = 'leaving'
    this.#sendLeave()
  }

  #sendLeave(): void {
    this.#client.conversation.batch()?.push(lockOps.leave, this.id, this.#token)
  }
}
