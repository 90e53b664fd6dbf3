/**
 * W7: a watch receives exactly the changes within its depth, in order, each once. A peer delivers the events in the
 * same step of its state machine in which it applies the changes.
 *
 * A peer that catches up by snapshot skips changes, and sends a `watch-gap` instead. Each watch gets at most one gap
 * per snapshot, and any events in that step must still be real changes. Exceeding `maxPageEvents` also causes gaps, but
 * simulation runs stay below that limit.
 *
 * W9: a watch reports nothing that its session may not read.
 */
import {
  formatZxid,
  type Effect,
  type Event,
  type PeerId,
  type SessionId,
} from '@conclave/core/internal'
import type { SessionHistory, Watch } from '../../observed/history.ts'
import { mayDo } from '../../model/access.ts'
import type { ModelChange, ModelZnode } from '../../model/znode.ts'
import type { Invariant, Observed, ObservedPeer, Step } from '../../observed/observation.ts'
import { demand } from '../../kernel/violation.ts'
import { watchSees } from './watch-match.ts'

/** The deliveries to one watch in one step. */
interface Deliveries {
  readonly events: string[]
  gap: boolean
}

export class WatchSequence implements Invariant {
  readonly id = 'W7'
  readonly #observed: Observed
  /** Number of snapshots that each peer has received since its start. It may have as many gaps. */
  readonly #snapshotCounts = new Map<PeerId, number>()
  /** The value of `#snapshotCounts` at the last gap of each watch. */
  readonly #snapshotCountAtGap = new Map<string, number>()

  constructor(observed: Observed) {
    this.#observed = observed
  }

  onStart(peer: ObservedPeer): void {
    this.#snapshotCounts.delete(peer.id)
  }

  onStep(step: Step): void {
    const { peer, events, before, after } = step
    const received = events.filter((event) => event.type === 'snapshot-received').length
    this.#snapshotCounts.set(peer.id, (this.#snapshotCounts.get(peer.id) ?? 0) + received)
    const deliveries = deliveriesOf(step.effects)
    if (after.lastApplied === before.lastApplied && deliveries.size === 0) return
    const changes = this.#observed.changesBetween(before.lastApplied, after.lastApplied)
    for (const session of this.#observed.history.sessions.values()) {
      if (session.peer !== peer.id || !session.isOpen) continue
      for (const watch of session.watches.values()) {
        this.#check(step, session, watch, changes, deliveries.get(keyOf(session.id, watch.number)))
      }
    }
  }

  #check(
    { peer, events, effects }: Step,
    session: SessionHistory,
    watch: Watch,
    changes: readonly ModelChange[],
    deliveries: Deliveries | undefined,
  ): void {
    const expected = changes
      .filter(({ path, znode }) => watchSees(watch, path) && mayRead(session, znode))
      .map(describeChange)
    const found = deliveries?.events ?? []
    if (deliveries?.gap === true) {
      const received = this.#snapshotCounts.get(peer.id) ?? 0
      const key = keyOf(session.id, watch.number)
      demand(
        received > (this.#snapshotCountAtGap.get(key) ?? 0) && isPartOf(found, expected),
        this.id,
        () =>
          `peer ${peer.id} has a gap without a snapshot, or wrong events: [${found.join(', ')}]`,
      )
      this.#snapshotCountAtGap.set(key, received)
      return
    }
    // If the watch is added or removed in this step, or the session ends, it gets only some events.
    const added = events.some((event) => isAbout(event, 'watch-added', session.id, watch.number))
    const ended = effects.some((effect) => endsSession(effect, session.id))
    const removed = events.some((event) =>
      isAbout(event, 'watch-removed', session.id, watch.number),
    )
    const holds =
      added || removed || ended
        ? isPartOf(found, expected)
        : found.length === expected.length && found.every((one, index) => one === expected[index])
    demand(
      holds,
      this.id,
      () =>
        `the ${watch.depth} watch of ${watch.path} of session ${session.id} received ` +
        `[${found.join(', ')}], expected [${expected.join(', ')}]`,
    )
  }
}

/** Returns true if the session may read the znode, by the ACL that it had then (W9). */
function mayRead({ identities }: SessionHistory, { acl }: ModelZnode): boolean {
  return mayDo('read', acl, identities)
}

function keyOf(session: SessionId, watch: number): string {
  return `${session}/${watch}`
}

function describeChange(change: Pick<ModelChange, 'type' | 'path' | 'zxid'>): string {
  return `${change.type} ${change.path} ${formatZxid(change.zxid)}`
}

function deliveriesOf(effects: readonly Effect[]): Map<string, Deliveries> {
  const deliveries = new Map<string, Deliveries>()
  for (const effect of effects) {
    if (effect.type !== 'deliver') continue
    for (const item of effect.items) {
      if (item.type !== 'watch-event' && item.type !== 'watch-gap') continue
      const key = keyOf(effect.to, item.watch)
      const entry = deliveries.get(key) ?? { events: [], gap: false }
      deliveries.set(key, entry)
      if (item.type === 'watch-gap') entry.gap = true
      else entry.events.push(describeChange(item.event))
    }
  }
  return deliveries
}

function isAbout(
  event: Event,
  type: 'watch-added' | 'watch-removed',
  session: SessionId,
  watch: number,
): boolean {
  return event.type === type && event.session === session && event.watch === watch
}

function endsSession(effect: Effect, session: SessionId): boolean {
  return (
    effect.type === 'deliver' &&
    effect.to === session &&
    effect.items.some((item) => item.type === 'ended')
  )
}

/** Returns true if `part` is a contiguous slice of `whole`. */
function isPartOf(part: readonly string[], whole: readonly string[]): boolean {
  for (let from = 0; from + part.length <= whole.length; from += 1) {
    if (part.every((one, index) => one === whole[from + index])) return true
  }
  return false
}
