/**
 * Records the last steps of a peer, to explain later why it stopped. A *step* is one iteration of its main loop, which
 * turns events (inputs) into effects (I/O to perform). A line has types, counts, peers and zxids,
 * but never data of the application.
 *
 * Every step is recorded, so recording must be cheap: it reuses the record of the oldest step, and makes
 * text only in `lines()`.
 */
import { formatZxid, type Effect, type Event } from '@conclave/core/internal'

const maxSteps = 256

interface RecordedStep {
  nowMs: number
  readonly events: Tally
  readonly effects: Tally
}

export class FlightRecorder {
  readonly #steps: RecordedStep[] = []
  #next = 0

  /** Records a step in place of the oldest one. Skips steps in which only time passed. */
  record(nowMs: number, events: readonly Event[], effects: readonly Effect[]): void {
    if (events.length <= 1 && effects.length === 0) return
    const step = (this.#steps[this.#next] ??= { nowMs, events: new Tally(), effects: new Tally() })
    this.#next = (this.#next + 1) % maxSteps
    step.nowMs = nowMs
    step.events.clear()
    step.effects.clear()
    for (const event of events) countEvent(step.events, event)
    for (const effect of effects) countEffect(step.effects, effect)
  }

  /** Returns the recorded steps, oldest first. */
  lines(): readonly string[] {
    const ordered = [...this.#steps.slice(this.#next), ...this.#steps.slice(0, this.#next)]
    return ordered.map(({ nowMs, events, effects }) => {
      const asked = effects.toString()
      return `${nowMs.toFixed(1)} ms: ${events.toString()}${asked === '' ? '' : ` -> ${asked}`}`
    })
  }
}

/** A count of identical events or effects in one step. `of` is their subject, such as a peer, and `why` a detail. */
interface Counted {
  kind: string
  of: string | number
  why: string
  count: number
}

/** The events or the effects of one step, in the order in which each kind first occurred. Reuses its rows. */
class Tally {
  readonly #rows: Counted[] = []
  #length = 0

  clear(): void {
    this.#length = 0
  }

  add(kind: string, of: string | number = '', why = ''): void {
    // Search backwards: frequent events come in runs.
    for (let at = this.#length - 1; at >= 0; at -= 1) {
      const row = this.#rows[at] as Counted
      if (row.kind !== kind || row.of !== of || row.why !== why) continue
      row.count += 1
      return
    }
    const row = (this.#rows[this.#length] ??= { kind, of, why, count: 0 })
    this.#length += 1
    row.kind = kind
    row.of = of
    row.why = why
    row.count = 1
  }

  toString(): string {
    const named = this.#rows.slice(0, this.#length).map(({ kind, of, why, count }) => {
      const what = `${kind}${of === '' ? '' : ` ${String(of)}`}${why === '' ? '' : ` (${why})`}`
      return count === 1 ? what : `${what} x${String(count)}`
    })
    return named.join(', ')
  }
}

function countEvent(tally: Tally, event: Event): void {
  switch (event.type) {
    case 'message-received':
      tally.add('from', event.from, event.message.type)
      return
    case 'link-up':
      tally.add(event.type, event.peer)
      return
    case 'link-down':
      tally.add(event.type, event.peer, event.reason)
      return
    case 'log-synced':
      tally.add(event.type, event.seq)
      return
    case 'request-received':
      tally.add(event.type, event.request.type)
      return
    case 'snapshot-failed':
      tally.add(event.type, event.transfer, event.reason)
      return
    default:
      tally.add(event.type)
  }
}

function countEffect(tally: Tally, effect: Effect): void {
  switch (effect.type) {
    case 'append-log':
      tally.add(effect.type, effect.seq)
      return
    case 'purge-log':
      tally.add(effect.type, formatZxid(effect.upTo))
      return
    case 'send':
      tally.add('to', effect.to)
      return
    case 'disconnect':
      tally.add(effect.type, effect.peer, effect.reason)
      return
    case 'report':
      tally.add(effect.type, effect.status.role, effect.status.phase)
      return
    case 'fail':
      tally.add(effect.type, effect.code, effect.detail)
      return
    default:
      tally.add(effect.type)
  }
}
