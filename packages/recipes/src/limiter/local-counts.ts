/**
 * The backend of a rate limiter with `exact: false`. Each take is decided from in-memory counts, and exchange.ts
 * publishes it to the other processes afterwards. See docs/decisions/0046-limiters-that-decide-in-the-process.md.
 *
 * Invariant: this process alone never exceeds a key's limit, whatever the other processes do, unless the key was
 * evicted.
 *
 * Under overload, all processes see quota become free at once, and each would take all of it. So while a key is being
 * refused (*contention*), a process takes only a share of the free quota until its takes are published, and processes
 * take turns for the last units.
 *
 * A *take* is one request's use of quota. A *tally* holds the takes of one key, from all processes.
 */
import { CoordinationError, type Call } from '@conclave/core'
import type { TableSessions } from '../table/table-context.ts'
import { nameOf } from '../table/layout.ts'
import {
  extensionOf,
  type Admission,
  type LimiterRequest,
  type Counts,
  type Hit,
  type Rate,
  type Usage,
  type WindowCount,
} from './counts.ts'
import { isDigest } from './digests.ts'
import type { Delta } from './messages.ts'
import { Exchange, pause, type LimiterLocation } from './exchange.ts'
import { Tallies } from './tallies.ts'
import type { Contention, Tally } from './tally.ts'

/**
 * When to publish a key, as fractions of its limit. With a limit of 100, a process publishes after every 5 takes, and
 * after every take once 50 are used. So the unpublished takes of 10 other processes cannot push a seemingly quiet key
 * over its limit.
 */
const publishParts = { unpublished: 1 / 20, busy: 1 / 2 }
/** Each duration is a fraction of the window, capped at `maxMs`. */
const times = {
  /** Contention lasts this long beyond a refused caller's retry time. */
  contention: { part: 1 / 10, maxMs: 1_000 },
  /** How long each contending process has to take free quota before the next one may. */
  turn: { part: 1 / 100, maxMs: 100 },
  /**
   * A process that has not read back its own message within this time assumes that it is isolated, and stops holding
   * back. A leader election is shorter.
   */
  silence: { part: 1 / 4, maxMs: 3_000 },
}
/** The maximum number of keys plus takes in one message, which comes to at most 130 KB. */
const maxMessageItems = 2_000

export class LocalCounts implements Counts {
  readonly waitQueues: Counts['waitQueues'] = new Map()
  readonly admitWaiters: Counts['admitWaiters'] = new Map()
  /** True if a caller has given `hashKeys`. */
  hashesKeys = false
  readonly #tallies: Tallies
  readonly #exchange: Exchange

  constructor(sessions: TableSessions, location: LimiterLocation, maxKeys: number) {
    this.#tallies = new Tallies(maxKeys)
    this.#exchange = new Exchange(sessions, location, {
      hasDeltas: () => this.#tallies.hasDue,
      capture: () => this.#capture(),
      onClosing: () => this.#tallies.markAllDue(),
      takeDeltas: (number) => this.#takeDeltas(number),
      onMessage: (sender, sentMs, deltas) => this.#onMessage(sender, sentMs, deltas),
    })
  }

  take({ key, cost, rate, call }: LimiterRequest): Admission {
    refuseAborted(call)
    const { nowMs } = this.#exchange
    const tally = this.#tallies.use(nameOf(key), rate, nowMs)
    tally.rate = rate
    tally.window = undefined
    if (tally.contention !== undefined && nowMs > tally.contention.untilMs)
      tally.contention = undefined
    if (tally.used + cost > rate.limit || this.#mustHoldBack(tally, cost, nowMs)) {
      return this.#refuse(tally, cost, nowMs)
    }
    tally.add(nowMs + rate.perMs, cost, true, rate)
    this.#maybePublish(tally)
    return usageOf(tally, 0, rate, nowMs)
  }

  count({ key, rate }: LimiterRequest, hit: Hit): WindowCount {
    const { nowMs } = this.#exchange
    const tally = this.#tallies.use(nameOf(key), rate, nowMs)
    tally.rate = rate
    tally.window ??= 'fixed'
    if (hit.step === 1) tally.add(tally.lastEndMs ?? nowMs + rate.perMs, 1, true, rate)
    if (hit.step === -1) tally.returned += tally.remove(1)
    const extensionMs = extensionOf(hit, tally.used, rate)
    if (extensionMs !== undefined) {
      tally.extend(nowMs + extensionMs, tally.used)
      tally.window = 'extended'
    }
    this.#maybePublish(tally)
    return { hits: tally.used, resetMs: Math.round((tally.lastEndMs ?? nowMs) - nowMs) }
  }

  peek({ key, cost, rate, call }: LimiterRequest): Usage {
    refuseAborted(call)
    const { nowMs } = this.#exchange
    return usageOf(this.#tallies.find(nameOf(key), nowMs), cost, rate, nowMs)
  }

  giveBack({ key, cost, rate, call }: LimiterRequest): void {
    refuseAborted(call)
    const tally = this.#tallies.use(nameOf(key), rate, this.#exchange.nowMs)
    const published = tally.remove(cost)
    // A reset also clears the unpublished takes of other processes.
    tally.returned += cost === Infinity ? cost : published
    tally.contention = undefined
    this.#maybePublish(tally)
  }

  ready(call: Call | undefined): Promise<void> {
    return this.#exchange.ready(call)
  }

  /**
   * Returns true if a take that fits the limit must be refused, to leave quota to contending processes.
   *
   * Takes that the others may not have seen (*unconfirmed*) may use half of an equal share: with 60 free and 3
   * processes, that is 10. Beyond the share, a take needs all earlier takes confirmed, and this process's turn.
   */
  #mustHoldBack(tally: Tally, cost: number, nowMs: number): boolean {
    const { contention, rate, used } = tally
    if (contention === undefined) return false
    const { waitingSinceMs, confirmedUpTo } = this.#exchange
    const count = this.#exchange.contenders.countAt(nowMs)
    if (count === 1 || nowMs - waitingSinceMs > timeOf(times.silence, rate)) return false
    const unconfirmed = tally.unconfirmed(confirmedUpTo)
    const share = (rate.limit - used + unconfirmed) / (2 * count)
    if (unconfirmed + cost <= share) return false
    return unconfirmed > 0 || nowMs < this.#turnMs(contention, rate, nowMs)
  }

  /** Starts or extends the key's contention, and returns a refusal that says to retry at this process's turn. */
  #refuse(tally: Tally, cost: number, nowMs: number): Admission {
    const { rate } = tally
    const freeMs = tally.freeMs(rate.limit - cost)
    const contention = contentionOf(tally, nowMs)
    if (freeMs > nowMs) contention.turnsFromMs = freeMs
    const waitMs = this.#turnMs(contention, rate, nowMs) - nowMs
    const retryAfterMs = Math.ceil(waitMs > 0 ? waitMs : pause.minMs)
    contention.ownUntilMs = nowMs + retryAfterMs + timeOf(times.contention, rate)
    contention.untilMs = Math.max(contention.untilMs, contention.ownUntilMs)
    // Announce the contention and publish all takes, so that the other processes leave this one a share.
    this.#exchange.competeUntil(contention.ownUntilMs)
    this.#maybePublish(tally)
    const { remaining, resetMs } = usageOf(tally, cost, rate, nowMs)
    // Quota that would suffice, but is left to other processes, is reported as `sharedRoom` instead of `remaining`.
    const sharedRoom = remaining < cost ? 0 : remaining
    return {
      isAllowed: false,
      remaining: remaining - sharedRoom,
      retryAfterMs,
      resetMs,
      sharedRoom,
    }
  }

  /** Returns when this process's turn begins. Turns go round-robin, starting after the process that took last. */
  #turnMs({ turnsFromMs, lastTaker }: Contention, rate: Rate, nowMs: number): number {
    return (
      turnsFromMs +
      this.#exchange.contenders.placeAfter(lastTaker, nowMs) * timeOf(times.turn, rate)
    )
  }

  #maybePublish(tally: Tally): void {
    if (!isDue(tally)) return
    this.#tallies.markDue(tally)
    this.#exchange.send()
  }

  /** With `hashKeys`, replaces the keys by their digests. */
  #maybeHash(): void {
    if (this.hashesKeys) this.#tallies.hashNames()
  }

  #capture(): Delta[] {
    this.#maybeHash()
    const { nowMs } = this.#exchange
    return this.#tallies.published(nowMs).map((tally) => tally.capture(nowMs))
  }

  #takeDeltas(number: number): Delta[] {
    if (this.#tallies.hasDue) this.#maybeHash()
    const { nowMs, confirmedUpTo } = this.#exchange
    const all: Delta[] = []
    let itemCount = 0
    for (const tally of this.#tallies.due()) {
      tally.expire(nowMs)
      if (tally.unpublished === 0 && tally.returned === 0) continue
      const delta = tally.takeDelta(nowMs, number, confirmedUpTo)
      all.push(delta)
      itemCount += 1 + delta[4].length / 2
      if (itemCount >= maxMessageItems) break
    }
    return all
  }

  /** Merges the takes of another process. Any message, even our own, restarts the turns after its sender. */
  #onMessage(sender: string, sentMs: number, all: readonly Delta[]): void {
    const { nowMs, id } = this.#exchange
    for (const delta of all) {
      const [name, limit, perMs, returned, , isRefusing] = delta
      if (sentMs + perMs <= nowMs) continue
      // Once any process hashes its keys, all do, so that they count under the same names.
      if (isDigest(name)) this.#tallies.hashNames()
      const rate = { limit, perMs }
      const tally = this.#tallies.use(name, rate, nowMs)
      if (sender !== id) {
        tally.merge(delta, sentMs, nowMs)
        if (returned === Infinity) tally.contention = undefined
        else if (isRefusing) contentionOf(tally, sentMs + timeOf(times.contention, rate))
        this.#maybePublish(tally)
      }
      if (tally.contention === undefined) continue
      tally.contention.turnsFromMs = Math.max(nowMs, tally.freeMs(tally.rate.limit - 1))
      tally.contention.lastTaker = sender
    }
  }
}

function isDue({ used, unpublished, returned, contention, rate: { limit } }: Tally): boolean {
  const isBusy = contention !== undefined || used >= limit * publishParts.busy
  return (
    returned > 0 || (isBusy ? unpublished > 0 : unpublished >= limit * publishParts.unpublished)
  )
}

/** Returns the key's contention, after creating or extending it to last at least until `untilMs`. */
function contentionOf(tally: Tally, untilMs: number): Contention {
  tally.contention ??= { untilMs, ownUntilMs: -Infinity, turnsFromMs: -Infinity, lastTaker: '' }
  tally.contention.untilMs = Math.max(tally.contention.untilMs, untilMs)
  return tally.contention
}

function usageOf(tally: Tally | undefined, cost: number, { limit }: Rate, nowMs: number): Usage {
  const remaining = Math.max(0, limit - (tally?.used ?? 0))
  const isAllowed = remaining >= cost
  return {
    isAllowed,
    remaining,
    retryAfterMs: isAllowed || !tally ? 0 : Math.ceil(tally.freeMs(limit - cost) - nowMs),
    // Round to nearest: floating-point error can make the difference slightly longer than the window.
    resetMs: Math.round((tally?.firstEndMs ?? nowMs) - nowMs),
  }
}

function timeOf({ part, maxMs }: { part: number; maxMs: number }, { perMs }: Rate): number {
  return Math.min(perMs * part, maxMs)
}

function refuseAborted(call: Call | undefined): void {
  if (call?.signal?.aborted !== true) return
  const message = 'the call of a limiter was cancelled: its signal aborted'
  throw new CoordinationError('ABORTED', message, {
    outcome: 'not-applied',
    cause: call.signal.reason,
  })
}
