/**
 * Connects the application's sessions to a peer that runs in a worker thread. This code runs in the worker, where those
 * sessions are called *guests*. It passes their requests to the driver (the peer's main loop, which handles events in
 * batches called *steps*), and replies and watch events back to the application's thread.
 *
 * An application whose event loop is blocked reads no messages. The session limits bound its pending calls, and this
 * file bounds its watch events: if too many are unread, further ones are dropped, and each affected watch gets one
 * `gap` event.
 */
import {
  maxClockNoiseMs,
  noLease,
  zeroZxid,
  type CallId,
  type Delivery,
  type Effect,
  type Page,
  type Replica,
  type SessionEvent,
  type SessionId,
  type Zxid,
  type StorageTrouble,
} from '@conclave/core/internal'
import type { CoordinationError } from '@conclave/core'
import type { Driver } from '../../peer/driver/driver.ts'
import type { GuestSessions } from '../../peer/driver/guest-sessions.ts'
import { pulseMs, SharedSessionState, type SharedPeerState } from '../messages/shared-state.ts'
import { CallNames } from './call-names.ts'
import type { MessageBatcher } from '../messages/message-batcher.ts'
import { costOf, type ToApplication } from '../messages/messages.ts'
import { packError } from '../messages/packed-errors.ts'
import { endingIn } from '../../session/local/ending.ts'

/** How often session deadlines are copied to shared memory. A heartbeat extends one by a tenth of its timeout. */
const refreshMs = 50

interface Guest {
  readonly sharedState: SharedSessionState
  /** True if the session's lease had run out at the last check. */
  isLate: boolean
  /** Watches that have missed changes. */
  readonly overflowed: Set<number>
}

export class ApplicationSessions implements GuestSessions {
  readonly #sharedState: SharedPeerState
  readonly #batcher: MessageBatcher<ToApplication>
  readonly #keepsStalled: boolean
  readonly #guests = new Map<SessionId, Guest>()
  readonly #callIds = new CallNames()
  readonly #markedPages = new WeakSet<Page>()
  #driver: Driver | undefined
  #nextPollMs = 0
  /** Bytes of all watch events sent, modulo 2 ** 32. The application counts those it has read in the shared `taken`. */
  #sentBytes = 0
  #hasOverflowed = false
  /** True if too many watch events were unread before this step. The events of one step always fit. */
  #isFull = false
  /** The zxids that sessions wait for. */
  #awaited: Zxid[] = []
  #replica: Replica | undefined
  #lastApplied = zeroZxid
  #storageTrouble: StorageTrouble | undefined
  #commonVersion: number | undefined

  /** With `keepsStalled`, sessions stay alive while the application's event loop is blocked. */
  constructor(
    sharedState: SharedPeerState,
    batcher: MessageBatcher<ToApplication>,
    { keepsStalled }: { readonly keepsStalled: boolean },
  ) {
    this.#sharedState = sharedState
    this.#batcher = batcher
    this.#keepsStalled = keepsStalled
  }

  /** Starts to pass events to the driver. Events before this are ignored. */
  start(driver: Driver): void {
    this.#driver = driver
    this.#lastApplied = driver.replica.lastApplied
    this.#sharedState.lastApplied = this.#lastApplied
  }

  /** Passes an event of a session to the driver, with the driver's id for the call. */
  submit(event: SessionEvent): void {
    const driver = this.#driver
    if (driver === undefined) return
    if (event.type === 'call-aborted') {
      const call = this.#callIds.hereOf(event.call)
      if (call !== undefined) driver.submit({ ...event, call })
    } else if ('call' in event) {
      const call = driver.nextCall()
      this.#callIds.add(event.call, call)
      // This thread owns the event, so mutate it. V8 reads a copy made by spread more slowly.
      driver.submit(Object.assign(event, { call }))
    } else {
      if (event.type === 'read-only-session-opened') this.#add(event.session, Infinity)
      driver.submit(event)
    }
  }

  /** The zxid up to which the application has been sent all changes. */
  get lastApplied(): Zxid {
    return this.#lastApplied
  }

  awaitApplied(zxid: Zxid): void {
    this.#awaited.push(zxid)
    this.#sendApplied()
  }

  /** Returns when the application last counted as alive. */
  aliveMs(nowMs: number): number {
    return this.#keepsStalled ? nowMs : Math.min(nowMs, this.#sharedState.appSeenMs)
  }

  stalledMs(nowMs: number): number {
    return Math.max(0, nowMs - this.#sharedState.appSeenMs - pulseMs)
  }

  /** Forwards a granted session. Like `onFailed` and `deliver`, returns false if it is not the application's. */
  onOpened(effect: Effect & { readonly type: 'open-session' }): boolean {
    const call = this.#callIds.take(effect.call)
    if (call === undefined) return false
    const { sharedState } = this.#add(effect.session, this.#deadlineOf(effect.session))
    this.#batcher.add({
      type: 'session-opened',
      effect: { ...effect, call },
      sharedState: sharedState.memory,
    })
    return true
  }

  onFailed(effect: Effect & { readonly type: 'fail-session' }): boolean {
    const call = this.#callIds.take(effect.call)
    if (call === undefined) return false
    this.#batcher.add({ type: 'session-failed', effect: { ...effect, call } })
    return true
  }

  deliver(to: SessionId, items: readonly Delivery[]): boolean {
    const guest = this.#guests.get(to)
    if (guest === undefined) return false
    this.#deliverAll(guest, to, items)
    if (endingIn(items) !== undefined) {
      guest.sharedState.noteEnd()
      this.#guests.delete(to)
    }
    return true
  }

  /** Runs before each step. Records lapsed leases now, because the step may extend them and so hide the lapse (S8). */
  onTime(nowMs: number, wallMs: number): void {
    const aheadMs = wallMs - nowMs
    const hasSlept = aheadMs - this.#sharedState.wallAheadMs > maxClockNoiseMs
    if (this.#sharedState.lease.takeWasRead()) this.#driver?.reads.onRead(nowMs)
    this.#isFull = this.#unreadBytes > this.#maxUnreadBytes
    const isDue = nowMs >= this.#nextPollMs || hasSlept
    if (isDue) this.#publishDeadlines(nowMs)
    // Write the clock offset after the deadlines. A suspension of the machine moves them earlier, and the application
    // must not combine the old deadlines with the new offset.
    this.#sharedState.wallAheadMs = aheadMs
    if (isDue && this.#unreadBytes < this.#maxUnreadBytes / 2) this.tellAllGaps()
  }

  /** Publishes the read lease and what the peer has received, before it tells anybody of that (C12). */
  onStepped(): void {
    if (this.#driver === undefined) return
    const { core, storageTrouble: trouble, commonVersion: version } = this.#driver
    if (trouble !== this.#storageTrouble) this.#batcher.add({ type: 'storage-trouble', trouble })
    this.#storageTrouble = trouble
    if (version !== this.#commonVersion) this.#batcher.add({ type: 'common-version', version })
    this.#commonVersion = version
    const { lease } = this.#sharedState
    // Marks cost time for every write, and only a lease needs them.
    const { reads } = core
    for (const page of reads.leaseEnd === noLease ? [] : reads.pendingPages) {
      if (this.#markedPages.has(page)) continue
      this.#markedPages.add(page)
      lease.markReceived(reads.pathsChangedBy(page), page.last)
    }
    lease.publish(reads.leaseEnd)
  }

  /** Runs after a step's deliveries: sends them, and publishes the applied zxid in shared memory. */
  onDelivered(replica: Replica): void {
    // A new tree, as after a snapshot, invalidates the application's whole read cache.
    if (replica !== this.#replica) {
      this.#replica = replica
      replica.tree.onChange = (path) => this.#sharedState.noteChange(path)
      this.#sharedState.noteChanges()
    }
    if (replica.lastApplied === this.#lastApplied) {
      this.#batcher.flush()
      return
    }
    this.#lastApplied = replica.lastApplied
    this.#sendApplied()
    // Send the changes before the application can read them (W4).
    this.#batcher.flush()
    this.#sharedState.lastApplied = replica.lastApplied
  }

  onGone(error: CoordinationError, unsent: ReadonlySet<CallId>): void {
    this.#sharedState.lease.publish(noLease)
    const names = new Set<CallId>()
    for (const call of unsent) {
      const name = this.#callIds.take(call)
      if (name !== undefined) names.add(name)
    }
    this.tellAllGaps()
    this.#batcher.add({ type: 'sessions-gone', error: packError(error), unsent: names })
  }

  /** Sends a gap to each watch that has missed changes. Must run before a read that may show them (W4). */
  tellAllGaps(): void {
    if (!this.#hasOverflowed) return
    this.#hasOverflowed = false
    for (const [to, guest] of this.#guests) this.#sendGaps(to, guest)
  }

  /** Forwards replies and watch events. Pending gaps go before a reply, which may show the dropped changes. */
  #deliverAll(guest: Guest, to: SessionId, items: readonly Delivery[]): void {
    const sent: Delivery[] = []
    for (const item of items) {
      if (item.type === 'watch-event') {
        if (this.#admitEvent(guest, item.watch, costOf(item.event))) sent.push(item)
      } else if ('call' in item) {
        const call = this.#callIds.take(item.call)
        if (call === undefined) continue
        if (guest.overflowed.size > 0) sent.push(...takeGaps(guest))
        sent.push(withCallId(item, call))
      } else {
        if (item.type === 'ended' || item.type === 'lock-notices') sent.push(...takeGaps(guest))
        sent.push(item)
      }
    }
    if (sent.length > 0) this.#batcher.add({ type: 'deliver', to, items: sent })
  }

  get #unreadBytes(): number {
    return (this.#sentBytes - this.#sharedState.taken) | 0
  }

  get #maxUnreadBytes(): number {
    return this.#driver?.limits.maxWatchBytes ?? 0
  }

  #add(session: SessionId, deadlineMs: number): Guest {
    const sharedState = new SharedSessionState()
    sharedState.deadlineMs = deadlineMs
    const guest = { sharedState, isLate: false, overflowed: new Set<number>() }
    this.#guests.set(session, guest)
    this.#nextPollMs = 0
    return guest
  }

  #deadlineOf(session: SessionId): number {
    return this.#driver?.deadlineMs(session) ?? -Infinity
  }

  /** Copies each session's lease deadline to shared memory, and tells the application if one has just passed. */
  #publishDeadlines(nowMs: number): void {
    let nextMs = nowMs + refreshMs
    let hasLapsed = false
    for (const [session, guest] of this.#guests) {
      const deadlineMs = this.#deadlineOf(session)
      guest.sharedState.deadlineMs = deadlineMs
      const isLate = deadlineMs <= nowMs
      if (isLate && !guest.isLate) {
        guest.sharedState.noteLapse()
        hasLapsed = true
      }
      guest.isLate = isLate
      if (!isLate) nextMs = Math.min(nextMs, deadlineMs)
    }
    this.#nextPollMs = nextMs
    if (hasLapsed) this.#batcher.add({ type: 'lapsed' })
  }

  /** Returns true if the application can receive this change. Otherwise its watch will get a gap. */
  #admitEvent(guest: Guest, watch: number, bytes: number): boolean {
    if (guest.overflowed.has(watch) || this.#isFull) {
      guest.overflowed.add(watch)
      this.#hasOverflowed = true
      return false
    }
    this.#sentBytes = (this.#sentBytes + bytes) | 0
    return true
  }

  #sendGaps(to: SessionId, guest: Guest): void {
    const items = takeGaps(guest)
    if (items.length > 0) this.#batcher.add({ type: 'deliver', to, items })
  }

  #sendApplied(): void {
    if (this.#awaited.length === 0) return
    const zxid = this.#lastApplied
    const left = this.#awaited.filter((awaited) => awaited > zxid)
    if (left.length === this.#awaited.length) return
    this.#awaited = left
    this.#batcher.add({ type: 'applied', zxid })
  }
}

function withCallId(item: Extract<Delivery, { readonly call: CallId }>, call: CallId): Delivery {
  if (item.type !== 'reply') return { ...item, call }
  return { type: 'reply', call, zxid: item.zxid, result: item.result }
}

/** Returns a gap for each watch that has missed changes. After it, the watch receives changes again. */
function takeGaps({ overflowed }: Guest): Delivery[] {
  const gaps = Array.from(overflowed, (watch) => {
    return { type: 'watch-gap', watch, reason: 'overflow' } as const
  })
  overflowed.clear()
  return gaps
}
