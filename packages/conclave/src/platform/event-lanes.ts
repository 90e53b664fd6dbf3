/**
 * The input queue of a peer, which handles its events in batches called *steps*. There are three lanes that each keep
 * their order. New watches come first, then disk and network events (`world`), then the calls of sessions. So a long
 * queue of calls delays no heartbeat.
 */
import type { Event } from '@conclave/core/internal'

/** Maximum number of events that one step takes from a lane, so that a long queue does not block the loop. */
const maxLaneEvents = 1_024

/**
 * The events of the first lane, so that no change slips between a read and its watch (W4). `wire-` events come from
 * ZooKeeper clients.
 */
const early: ReadonlySet<Event['type']> = new Set<Event['type']>([
  'watch-added',
  // A read-only session must exist before its watches.
  'read-only-session-opened',
  'wire-watch-added',
  'wire-watches-asked',
  'wire-watches-restored',
  'wire-watches-dropped',
])

export class EventLanes {
  /** New watches, and other events about watches. */
  readonly watches: Event[] = []
  readonly #world: Event[] = []
  /** Calls of sessions, in order. */
  readonly calls: Event[] = []

  get isEmpty(): boolean {
    return this.watches.length + this.#world.length + this.calls.length === 0
  }

  add(event: Event, from: 'world' | 'session'): void {
    if (from === 'world') this.#world.push(event)
    else if (early.has(event.type)) this.watches.push(event)
    else this.calls.push(event)
  }

  /** Removes and returns the events of the next step. `tick` is the first of them. */
  take(tick: Event): Event[] {
    return new Array<Event>(tick).concat(
      this.watches.splice(0),
      this.#world.splice(0, maxLaneEvents),
      this.calls.splice(0, maxLaneEvents),
    )
  }

  clear(): void {
    for (const lane of [this.watches, this.#world, this.calls]) lane.length = 0
  }
}
