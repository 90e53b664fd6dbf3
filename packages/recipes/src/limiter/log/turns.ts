/**
 * Divides the quota of an overloaded key while some process hears of takes only through the topic (ADR 0046).
 *
 * All processes see quota become free at once, and each would take all of it. So while a key is being refused
 * (*contention*), a process takes only a share of the free quota until its takes are published, and processes take turns
 * for the last units.
 */
import type { Admission, Rate, Usage } from '../counting/counts.ts'
import type { Delta } from '../counting/messages.ts'
import type { Contention, Tally } from '../counting/tally.ts'
import { pause, type Exchange } from './exchange.ts'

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

export class Turns {
  readonly #exchange: Exchange

  constructor(exchange: Exchange) {
    this.#exchange = exchange
  }

  /**
   * Returns true if a take that fits the limit must be refused, to leave quota to contending processes.
   *
   * Takes that the others may not have seen (*unconfirmed*) may use half of an equal share: with 60 free and 3
   * processes, that is 10. Beyond the share, a take needs all earlier takes confirmed, and this process's turn.
   */
  mustHoldBack(tally: Tally, cost: number, nowMs: number): boolean {
    const { contention, rate, used } = tally
    if (contention === undefined) return false
    const { waitingSinceMs, confirmedUpTo, isCarrier } = this.#exchange
    if (nowMs > contention.untilMs || !isCarrier) {
      tally.contention = undefined
      return false
    }
    const count = this.#exchange.contenders.countAt(nowMs)
    if (count === 1 || nowMs - waitingSinceMs > timeOf(times.silence, rate)) return false
    const unconfirmed = tally.unconfirmed(confirmedUpTo)
    const share = (rate.limit - used + unconfirmed) / (2 * count)
    if (unconfirmed + cost <= share) return false
    return unconfirmed > 0 || nowMs < this.#turnMs(contention, rate, nowMs)
  }

  /** Starts or extends the key's contention, and returns a refusal that says to retry at this process's turn. */
  refuse(tally: Tally, cost: number, { remaining, resetMs }: Usage, nowMs: number): Admission {
    const { rate } = tally
    const freeMs = tally.freeMs(rate.limit - cost)
    const contention = contentionOf(tally, nowMs)
    if (freeMs > nowMs) contention.turnsFromMs = freeMs
    const waitMs = this.#turnMs(contention, rate, nowMs) - nowMs
    const retryAfterMs = Math.ceil(waitMs > 0 ? waitMs : pause.minMs)
    contention.ownUntilMs = nowMs + retryAfterMs + timeOf(times.contention, rate)
    contention.untilMs = Math.max(contention.untilMs, contention.ownUntilMs)
    // Announce the contention, so that the other processes leave this one a share.
    this.#exchange.competeUntil(contention.ownUntilMs)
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

  /** Notes a delta of the topic. Any, even one of this process, restarts the turns after its sender. */
  onDelta(tally: Tally, delta: Delta, sender: string, sentMs: number): void {
    const [, limit, perMs, returned, , isRefusing] = delta
    const { id, nowMs } = this.#exchange
    if (sender !== id && returned === Infinity) tally.contention = undefined
    else if (sender !== id && isRefusing)
      contentionOf(tally, sentMs + timeOf(times.contention, { limit, perMs }))
    if (tally.contention === undefined) return
    tally.contention.turnsFromMs = Math.max(nowMs, tally.freeMs(tally.rate.limit - 1))
    tally.contention.lastTaker = sender
  }

  /** Returns when this process's turn begins. Turns go round-robin, starting after the process that took last. */
  #turnMs({ turnsFromMs, lastTaker }: Contention, rate: Rate, nowMs: number): number {
    const place = this.#exchange.contenders.placeAfter(lastTaker, nowMs)
    return turnsFromMs + place * timeOf(times.turn, rate)
  }
}

/** Returns the key's contention, after creating or extending it to last at least until `untilMs`. */
function contentionOf(tally: Tally, untilMs: number): Contention {
  tally.contention ??= { untilMs, ownUntilMs: -Infinity, turnsFromMs: -Infinity, lastTaker: '' }
  tally.contention.untilMs = Math.max(tally.contention.untilMs, untilMs)
  return tally.contention
}

function timeOf({ part, maxMs }: { part: number; maxMs: number }, { perMs }: Rate): number {
  return Math.min(perMs * part, maxMs)
}
