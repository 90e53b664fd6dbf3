/**
 * One attempt of a process to get the value of a missing key: it waits for another process, or reserves the key, calls the
 * loader and stores the result. The call that has begun it is its *owner*, and get-or-set.ts lets others share it.
 *
 * Only the reservation decides whether a value is stored. The times here decide how often a key is loaded, and nothing else.
 */
import type { Addition, Mutation } from '@conclave/core/internal'
import { after, link, whenAborted, type LinkedSignal } from '../../support/abort-signals.ts'
import { housekeeping } from '../../support/calls/binding.ts'
import type { TimedCall } from '../../support/calls/call-timeouts.ts'
import { CallerValue } from '../../support/calls/caller.ts'
import { isInOutage } from '../../support/calls/storage-outage.ts'
import { asHolder } from '../../support/calls/holders.ts'
import { isThenable } from '../../support/calls/thenable.ts'
import { localMsOf, withRealTimers, type Clock } from '../../support/clock.ts'
import { codeOf, isAbort, isOutcomeUnknown } from '../../support/error-codes.ts'
import {
  Miss,
  renew,
  replaceReserved,
  reservationOf,
  reserve,
  type Reservation,
} from '../../table/reservation.ts'
import type { TableSessions } from '../../table/table-context.ts'
import type { Table } from '../../table/table.ts'

const renewEveryMs = 2_000
/** A reservation that is not renewed for this long may be taken over. */
const lapseMs = 6_000
/** After this time, or the owner's longer `timeoutMs`, a load is *overdue*: it holds up nobody but its owner. */
const overdueMs = 30_000
/** A waiter looks again after this share of the time that it has waited. */
const poll = { share: 1 / 8, minMs: 2, maxMs: 250 }
/** Without a reservation, a load waits this long for the last one of its key, and collects the calls that come meanwhile. */
const maxQueuedMs = 1_000

/** The limit of a read or a write, unless the caller has less time. */
export const brief: TimedCall = { isBrief: true }

/** The loads whose loaders have started the calling code. */
const callingLoads = new CallerValue<readonly Load[]>()

/** A map of either kind, as `getOrSet` uses it. */
export interface LoadTarget {
  /** Such as `map pages`. */
  readonly name: string
  table(): Table
  /** Returns the value if that needs no wait. */
  known(key: string): unknown
  /** Returns the value, a `Miss`, or `undefined` if the map cannot be trusted now. */
  read(key: string, limits: TimedCall): Promise<unknown>
  /** Throws if the map cannot hold the value. */
  encode(key: string, value: unknown): Uint8Array
  /** Describes an entry of the key for the table. */
  adds(key: string): Addition
  /** Replaces the reservation with this token by the value. Returns false if the reservation is gone. */
  fill(call: LoadCall, token: string, bytes: Uint8Array): Promise<boolean>
}

/** One call of `getOrSet`. */
export interface LoadCall {
  readonly what: string
  readonly target: LoadTarget
  readonly key: string
  readonly loader: () => unknown
  readonly ttlMs: number | undefined
  readonly timeoutMs: number | undefined
  /** How long each read may take, and the write that reserves the key. */
  readonly limits: TimedCall
  /** Reports why the map has not taken a write. */
  readonly onRefused: (error: unknown) => void
}

export interface Loaded {
  /** `undefined` if the loader has returned that. */
  readonly bytes: Uint8Array | undefined
  /** Resolves when the value is stored, or will not be. */
  readonly stored: Promise<void>
}

/** The failure of a load, as the calls get it that share the load. */
export interface Failed {
  readonly error: unknown
}

/** The result of a load that has nothing for the caller, which has to read the key again. */
export const readAgain = Symbol('read again')

export type Outcome = Loaded | Failed | typeof readAgain

export class Load {
  /** Aborts when no further call may share the load. */
  readonly over = link()
  /** Set when the loader is called, to a number that rises with each load of the map. */
  serial: number | undefined
  /** Set while the key is reserved for this load. */
  token: string | undefined
  readonly #call: LoadCall
  /** `undefined` if the key is not to be reserved. */
  readonly #miss: Miss | undefined
  readonly #sessions: TableSessions
  readonly #clock: Clock
  readonly #shared = Promise.withResolvers<Outcome>()
  #isLoading = false

  constructor(call: LoadCall, miss: Miss | undefined) {
    this.#call = call
    this.#miss = miss
    this.#sessions = call.target.table().reader.context.sessions
    this.#clock = withRealTimers(this.#sessions.clock)
  }

  /** Returns true if the calling code was started by a loader of this key that still runs. */
  static isCalledBy(table: Table, key: string): boolean {
    const isOfKey = (load: Load): boolean =>
      load.#isLoading && load.#call.key === key && load.#call.target.table() === table
    return callingLoads.get()?.some(isOfKey) === true
  }

  /** The outcome for the calls that share the load. */
  get shared(): Promise<Outcome> {
    return this.#shared.promise
  }

  /** True if it may wait for another process. */
  get mayWait(): boolean {
    return this.#miss !== undefined
  }

  /** Returns the outcome for the owner. Its `signal` ends the load only before the loader is called. */
  async run(
    previous: Load | undefined,
    nextSerial: () => number,
    signal: LinkedSignal,
  ): Promise<Outcome> {
    try {
      const isNeeded = this.#miss === undefined || (await this.#reserve(this.#miss, signal))
      if (isNeeded && this.token === undefined && previous?.serial !== undefined)
        await this.#pause(maxQueuedMs, previous.over, signal)
      if (!isNeeded || signal.aborted) return this.#end(readAgain)
      this.serial = nextSerial()
      const bytes = await this.#load()
      if (bytes === undefined) return this.#end({ bytes, stored: Promise.resolve() })
      const loaded: Loaded = {
        bytes,
        stored: this.#store(bytes).then(() => void this.#end(loaded)),
      }
      this.#shared.resolve(loaded)
      return loaded
    } catch (error) {
      // An abort concerns only the owner, whose loader may use a signal that the call was not given.
      this.#end(signal.aborted || isAbort(error) ? readAgain : { error })
      throw error
    }
  }

  /** Returns false if another process has written the key. If the map refuses or does not answer, there is no `token`. */
  async #reserve(first: Miss, signal: LinkedSignal): Promise<boolean> {
    const { target, key, limits, onRefused } = this.#call
    const newToken = this.#sessions.entropy.id()
    try {
      for (let miss = first; ;) {
        if (miss.reservation !== undefined) {
          const lapsed = await this.#awaitLapse(miss.reservation, signal)
          if (lapsed === 'changed') return false
          if (lapsed === 'outage') return true
          miss = new Miss(lapsed)
        }
        const result = await this.#write(reserve(target.adds(key), newToken, miss), limits)
        if (result === undefined) return false
        if (typeof result === 'string') return this.#hold(result)
        miss = new Miss(result)
      }
    } catch (error) {
      if (codeOf(error) === 'BAD_OPTION') throw error
      onRefused(error)
      if (isOutcomeUnknown(error)) this.#release(newToken)
      return true
    }
  }

  /** Watches another's reservation, and returns it if it lapses. */
  async #awaitLapse(
    first: Reservation,
    signal: LinkedSignal,
  ): Promise<Reservation | 'changed' | 'outage'> {
    const { what, target, key, limits } = this.#call
    const beganMs = localMsOf(this.#clock)
    for (let [seen, seenMs] = [first, beganMs]; ;) {
      const nowMs = localMsOf(this.#clock)
      const { latestMs } = target.table().reader.clock
      // The local time counts too, because the leader's clock can go back.
      if (Math.max(latestMs - (seen.renewedMs ?? latestMs), nowMs - seenMs) >= lapseMs) return seen
      // Its holder could not store the value.
      if (isInOutage(this.#sessions)) return 'outage'
      const pauseMs = Math.min(Math.max(poll.share * (nowMs - beganMs), poll.minMs), poll.maxMs)
      await this.#pause(Math.ceil(pauseMs), signal)
      if (signal.aborted) return 'changed'
      const found = await target
        .table()
        .reads.find(what, key, limits, (_, stored) => reservationOf(stored))
      if (found?.token !== first.token) return 'changed'
      if (found.renewedMs !== seen.renewedMs) [seen, seenMs] = [found, localMsOf(this.#clock)]
    }
  }

  /** Keeps the reservation until the load is over, and gives it up when the app closes. */
  #hold(token: string): true {
    const { target, key } = this.#call
    const { beforeClosing, drained } = this.#sessions
    const held = link(this.over, drained)
    const renewLater = (): void =>
      after(this.#clock, renewEveryMs, held, () => {
        const onRenewed = (isReserved: boolean): void => {
          if (isReserved) renewLater()
        }
        this.#write(renew(token, target.adds(key)), brief).then(onRenewed, renewLater)
      })
    const giveUp = (): void => {
      held.abort(undefined)
      this.token = undefined
      this.#release(token)
    }
    this.token = token
    beforeClosing?.add(giveUp)
    held.onRelease(() => beforeClosing?.delete(giveUp))
    renewLater()
    return true
  }

  async #load(): Promise<Uint8Array | undefined> {
    const { target, key, loader, timeoutMs = 0 } = this.#call
    const timer = link(this.over, this.#sessions.drained)
    if (timeoutMs !== Infinity)
      after(this.#clock, Math.max(overdueMs, timeoutMs), timer, () => {
        this.#shared.resolve(readAgain)
        this.over.abort(undefined)
      })
    const outer = callingLoads.get()?.filter((load) => load.#isLoading) ?? []
    this.#isLoading = true
    try {
      const returned = callingLoads.begin([...outer, this], () =>
        asHolder('the loader of getOrSet()', loader),
      )
      // The loader may reuse a value that it returns at once.
      const value: unknown = isThenable(returned) ? await returned : returned
      return value === undefined ? undefined : target.encode(key, value)
    } finally {
      this.#isLoading = false
      timer.release()
    }
  }

  /** Never rejects. */
  async #store(bytes: Uint8Array): Promise<void> {
    const { token } = this
    if (token === undefined) return
    try {
      await housekeeping(() => this.#call.target.fill(this.#call, token, bytes))
      this.token = undefined
    } catch (error) {
      this.#call.onRefused(error)
    }
  }

  #end<Result extends Outcome>(outcome: Result): Result {
    // The reservation of an overdue load may serve another by now.
    if (this.token !== undefined && !this.over.aborted) this.#release(this.token)
    this.#shared.resolve(outcome)
    this.over.abort(undefined)
    return outcome
  }

  /** If this fails, the reservation lapses. */
  #release(token: string): void {
    this.#write(replaceReserved(token), {}).catch(() => undefined)
  }

  /** The write is no owner's, because the calls that share it may have different ones, and the token protects it. */
  async #write<T>(change: Mutation<T>, limits: TimedCall): Promise<T> {
    const { what, target, key } = this.#call
    return housekeeping(() => target.table().write(what, key, change, limits))
  }

  async #pause(ms: number, ...ends: readonly LinkedSignal[]): Promise<void> {
    const paused = link(...ends)
    after(this.#clock, ms, paused, () => paused.abort(undefined))
    await whenAborted(paused)
  }
}
