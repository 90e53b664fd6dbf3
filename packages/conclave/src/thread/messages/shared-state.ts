/**
 * Memory that the application's thread shares with the peer's thread. It has the values that one thread must
 * see even if the other one is blocked, or before it has read its messages.
 */
import type { Zxid } from '@conclave/core/internal'
import type { Role } from '../../peer/api/peer.ts'
import { slotCount, slotOf } from './path-slots.ts'
import { SharedLease, sharedLeaseBytes } from './shared-lease.ts'

/** Time between two updates of `appSeenMs`, while the application's event loop runs. */
export const pulseMs = 100

const roles: readonly Role[] = ['looking', 'leader', 'follower', 'observer']

/** Indexes of the 32-bit values, at the start of the memory. */
const word = { role: 0, answers: 1, taken: 2, mail: 3, id: 4 } as const
/** Indexes of the 64-bit values, after them. */
const long = { appSeen: 0, wallAhead: 1, lastApplied: 2 } as const
const wordBytes = 24
const sharedStateBytes = wordBytes + 24
const leaseOffset = sharedStateBytes + 4 * slotCount

/** The values of a peer. */
export class SharedPeerState {
  readonly memory: SharedArrayBuffer
  readonly lease: SharedLease
  readonly #words: Int32Array
  readonly #longs: BigInt64Array
  /** A counter for each slot of paths, which invalidates cached reads. */
  readonly #versions: Int32Array

  constructor(memory = new SharedArrayBuffer(leaseOffset + sharedLeaseBytes)) {
    this.memory = memory
    this.#words = new Int32Array(memory, 0, 6)
    this.#longs = new BigInt64Array(memory, wordBytes, 3)
    this.#versions = new Int32Array(memory, sharedStateBytes, slotCount)
    this.lease = new SharedLease(memory, leaseOffset)
  }

  get role(): Role {
    return roles[Atomics.load(this.#words, word.role)] as Role
  }

  set role(role: Role) {
    Atomics.store(this.#words, word.role, roles.indexOf(role))
  }

  /** The id that discovery has given the peer. */
  get id(): number {
    return Atomics.load(this.#words, word.id)
  }

  set id(id: number) {
    Atomics.store(this.#words, word.id, id)
  }

  get lastApplied(): Zxid {
    return Number(Atomics.load(this.#longs, long.lastApplied)) as Zxid
  }

  set lastApplied(zxid: Zxid) {
    Atomics.store(this.#longs, long.lastApplied, BigInt(zxid))
  }

  /** When the application's event loop last ran. */
  get appSeenMs(): number {
    return loadMs(this.#longs, long.appSeen)
  }

  set appSeenMs(nowMs: number) {
    storeMs(this.#longs, long.appSeen, nowMs)
  }

  /**
   * The wall clock minus the monotonic clock, as the peer last saw it. A jump reveals that the machine was suspended.
   */
  get wallAheadMs(): number {
    return loadMs(this.#longs, long.wallAhead)
  }

  set wallAheadMs(aheadMs: number) {
    storeMs(this.#longs, long.wallAhead, aheadMs)
  }

  /** Bytes of the watch events that the application has received, modulo 2 ** 32. */
  get taken(): number {
    return Atomics.load(this.#words, word.taken)
  }

  noteTaken(bytes: number): void {
    Atomics.add(this.#words, word.taken, bytes)
  }

  /** Number of message batches that the peer's thread has sent, modulo 2 ** 32. */
  get mailCount(): number {
    return Atomics.load(this.#words, word.mail)
  }

  /** Counts a batch of messages. Must be called before the batch is sent. */
  noteMail(): void {
    Atomics.add(this.#words, word.mail, 1)
  }

  /** Wakes the application's thread, which waits in `waitForAnswer`. */
  answered(): void {
    Atomics.add(this.#words, word.answers, 1)
    Atomics.notify(this.#words, word.answers)
  }

  /** The number of synchronous requests that the peer's thread has answered. */
  get answerCount(): number {
    return Atomics.load(this.#words, word.answers)
  }

  /** Blocks this thread until `answerCount` is no longer `count`, or until the timeout. */
  waitForAnswer(count: number, timeoutMs: number): void {
    Atomics.wait(this.#words, word.answers, count, timeoutMs)
  }

  /** Returns the counter of a path. It changes with the znode, and with others that share the counter. */
  versionOf(path: string): number {
    return Atomics.load(this.#versions, slotOf(path))
  }

  noteChange(path: string): void {
    Atomics.add(this.#versions, slotOf(path), 1)
  }

  /** Changes all counters, because a snapshot has replaced the whole tree. */
  noteChanges(): void {
    for (let slot = 0; slot < slotCount; slot += 1) Atomics.add(this.#versions, slot, 1)
  }
}

/** Times are stored as whole microseconds, because atomic operations need integers. */
const perMs = 1_000
/** Represents `Infinity`; its negative represents `-Infinity`. */
const farMs = 2 ** 52 / perMs

function storeMs(longs: BigInt64Array, slot: number, ms: number): void {
  const boundMs = Math.max(-farMs, Math.min(farMs, ms))
  Atomics.store(longs, slot, BigInt(Math.floor(boundMs * perMs)))
}

function loadMs(longs: BigInt64Array, slot: number): number {
  const ms = Number(Atomics.load(longs, slot)) / perMs
  return Math.abs(ms) >= farMs ? Math.sign(ms) * Infinity : ms
}

/** The values of one session. */
export class SharedSessionState {
  readonly memory: SharedArrayBuffer
  readonly #deadline: BigInt64Array
  readonly #words: Int32Array

  constructor(memory = new SharedArrayBuffer(16)) {
    this.memory = memory
    this.#deadline = new BigInt64Array(memory, 0, 1)
    this.#words = new Int32Array(memory, 8, 2)
  }

  /** The ensemble keeps the session at least until this time. */
  get deadlineMs(): number {
    return loadMs(this.#deadline, 0)
  }

  set deadlineMs(deadlineMs: number) {
    storeMs(this.#deadline, 0, deadlineMs)
  }

  /** Number of times that a deadline has passed. */
  get lapseCount(): number {
    return Atomics.load(this.#words, 0)
  }

  noteLapse(): void {
    Atomics.add(this.#words, 0, 1)
  }

  /** True once the ensemble has ended the session. */
  get hasEnded(): boolean {
    return Atomics.load(this.#words, 1) === 1
  }

  noteEnd(): void {
    Atomics.store(this.#words, 1, 1)
  }
}
