/**
 * The counts of a limiter with `exact: false`. This process decides each take from what it knows, and exchange.ts tells the
 * others afterwards. docs/decisions/0046-limiters-that-decide-in-the-process.md has the reasons.
 *
 * Invariant: what this process allows a key that it has not forgotten is never more than the limit, whatever the others do.
 *
 * When room becomes free under overload, all processes see it at once, and each would take all of it. So while a key is
 * being refused, a process takes only a share of the room before the others have heard of that, and the last units go by turns.
 */
import { CoordinationError, type Call } from '@conclave/core'
import type { TableSessions } from '../table/table-context.ts'
import { nameOf } from '../table/layout.ts'
import type { Ask, Counts, Rate, Usage } from './counts.ts'
import { Exchange, pause, type Place } from './exchange.ts'
import { Tallies } from './tallies.ts'
import type { News, Race, Tally } from './tally.ts'

/**
 * A process tells a key when it has taken this part of the limit, and every take once the key has used `busy` of it. So what 10
 * other processes have not told cannot lift a key that looks quiet above its limit.
 */
const toldParts = { untold: 1 / 20, busy: 1 / 2 }
/** Each of these times is a part of the window, up to a maximum. */
const times = {
  /** Processes compete for a key until this long after the time at which a refused caller may retry. */
  race: { part: 1 / 10, maxMs: 1_000 },
  turn: { part: 1 / 100, maxMs: 100 },
  /** A process whose message has not come back after this time is on its own. An election takes less. */
  silence: { part: 1 / 4, maxMs: 3_000 },
}
/** A message ends after so many keys and takes, which are 130 KB at most. */
const maxMessageItems = 2_000

export class LocalCounts implements Counts {
  readonly lines: Counts['lines'] = new Map()
  readonly #tallies: Tallies
  readonly #exchange: Exchange

  constructor(sessions: TableSessions, place: Place, maxKeys: number) {
    this.#tallies = new Tallies(maxKeys)
    this.#exchange = new Exchange(sessions, place, {
      hasNews: () => this.#tallies.hasDue,
      onClosing: () => this.#tallies.markAllDue(),
      tell: (number) => this.#tell(number),
      onMessage: (sender, sentMs, news) => this.#onMessage(sender, sentMs, news),
    })
  }

  take({ key, cost, rate, call }: Ask): Usage {
    refuseAborted(call)
    const { nowMs } = this.#exchange
    const tally = this.#tallies.use(nameOf(key), rate, nowMs)
    tally.rate = rate
    if (tally.race !== undefined && nowMs > tally.race.untilMs) tally.race = undefined
    if (tally.used + cost > rate.limit || this.#mustHoldBack(tally, cost, nowMs)) {
      return this.#refuse(tally, cost, nowMs)
    }
    tally.add(nowMs + rate.perMs, cost, true, rate)
    this.#maybeTell(tally)
    return usageOf(tally, 0, rate, nowMs)
  }

  peek({ key, cost, rate, call }: Ask): Usage {
    refuseAborted(call)
    const { nowMs } = this.#exchange
    return usageOf(this.#tallies.find(nameOf(key), nowMs), cost, rate, nowMs)
  }

  giveBack({ key, cost, rate, call }: Ask): void {
    refuseAborted(call)
    const tally = this.#tallies.use(nameOf(key), rate, this.#exchange.nowMs)
    const told = tally.remove(cost)
    // A reset also concerns what the others have not told.
    tally.returned += cost === Infinity ? cost : told
    tally.race = undefined
    this.#maybeTell(tally)
  }

  ready(call: Call | undefined): Promise<void> {
    return this.#exchange.ready(call)
  }

  #mustHoldBack(tally: Tally, cost: number, nowMs: number): boolean {
    const { race, rate, used } = tally
    if (race === undefined) return false
    const { waitingSinceMs, heardUpTo } = this.#exchange
    const count = this.#exchange.rivals.countAt(nowMs)
    if (count === 1 || nowMs - waitingSinceMs > timeOf(times.silence, rate)) return false
    const unheard = tally.unheard(heardUpTo)
    const share = (rate.limit - used + unheard) / (2 * count)
    if (unheard + cost <= share) return false
    return unheard > 0 || nowMs < this.#turnMs(race, rate, nowMs)
  }

  #refuse(tally: Tally, cost: number, nowMs: number): Usage {
    const { rate } = tally
    const freeMs = tally.freeMs(rate.limit - cost)
    const race = raceOf(tally, nowMs)
    if (freeMs > nowMs) race.turnsFromMs = freeMs
    const waitMs = this.#turnMs(race, rate, nowMs) - nowMs
    const retryAfterMs = Math.ceil(waitMs > 0 ? waitMs : pause.minMs)
    race.ownUntilMs = nowMs + retryAfterMs + timeOf(times.race, rate)
    race.untilMs = Math.max(race.untilMs, race.ownUntilMs)
    // The others must know of this process to leave it a share, and of all that it has taken.
    this.#exchange.competeUntil(race.ownUntilMs)
    this.#maybeTell(tally)
    const { remaining, resetMs } = usageOf(tally, cost, rate, nowMs)
    return { isAllowed: false, remaining: remaining < cost ? remaining : 0, retryAfterMs, resetMs }
  }

  #turnMs({ turnsFromMs, lastTaker }: Race, rate: Rate, nowMs: number): number {
    return (
      turnsFromMs + this.#exchange.rivals.placeAfter(lastTaker, nowMs) * timeOf(times.turn, rate)
    )
  }

  #maybeTell(tally: Tally): void {
    if (!isDue(tally)) return
    this.#tallies.markDue(tally)
    this.#exchange.send()
  }

  #tell(number: number): News[] {
    const { nowMs, heardUpTo } = this.#exchange
    const all: News[] = []
    let itemCount = 0
    for (const tally of this.#tallies.due()) {
      tally.expire(nowMs)
      if (tally.untold === 0 && tally.returned === 0) continue
      const news = tally.tell(nowMs, number, heardUpTo)
      all.push(news)
      itemCount += 1 + news[4].length / 2
      if (itemCount >= maxMessageItems) break
    }
    return all
  }

  #onMessage(sender: string, sentMs: number, all: readonly News[]): void {
    const { nowMs, id } = this.#exchange
    for (const [name, limit, perMs, returned, takes, isRefusing] of all) {
      if (sentMs + perMs <= nowMs) continue
      const rate = { limit, perMs }
      const tally = this.#tallies.use(name, rate, nowMs)
      if (sender !== id) {
        if (returned > 0) tally.removeUpTo(returned, sentMs, rate)
        for (let at = 0; at + 1 < takes.length; at += 2) {
          tally.add(sentMs + (takes[at] ?? 0), takes[at + 1] ?? 0, false, rate)
        }
        if (returned === Infinity) tally.race = undefined
        else if (isRefusing) raceOf(tally, sentMs + timeOf(times.race, rate))
        this.#maybeTell(tally)
      }
      if (tally.race === undefined) continue
      tally.race.turnsFromMs = Math.max(nowMs, tally.freeMs(tally.rate.limit - 1))
      tally.race.lastTaker = sender
    }
  }
}

function isDue({ used, untold, returned, race, rate: { limit } }: Tally): boolean {
  const isBusy = race !== undefined || used >= limit * toldParts.busy
  return returned > 0 || (isBusy ? untold > 0 : untold >= limit * toldParts.untold)
}

/** Returns the race for the key, which lasts until this time or longer. */
function raceOf(tally: Tally, untilMs: number): Race {
  tally.race ??= { untilMs, ownUntilMs: -Infinity, turnsFromMs: -Infinity, lastTaker: '' }
  tally.race.untilMs = Math.max(tally.race.untilMs, untilMs)
  return tally.race
}

function usageOf(tally: Tally | undefined, cost: number, { limit }: Rate, nowMs: number): Usage {
  const remaining = Math.max(0, limit - (tally?.used ?? 0))
  const isAllowed = remaining >= cost
  return {
    isAllowed,
    remaining,
    retryAfterMs: isAllowed || !tally ? 0 : Math.ceil(tally.freeMs(limit - cost) - nowMs),
    // Rounded, because the sum of two times with fractions can be a little more than the window.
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
