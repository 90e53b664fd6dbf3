import { describe, expect, test } from 'vitest'
import {
  RecentChanges,
  zeroZxid,
  Znode,
  type Delivery,
  type Effect,
  type Event,
  type SessionId,
  type WatchEvent,
  type Zxid,
} from '@conclave/core/internal'
import type { SessionHistory } from '../../src/observed/history.ts'
import { EventBeforeData } from '../../src/invariants/watches/w4-event-before-data.ts'
import { EventOrder } from '../../src/invariants/watches/w5-event-order.ts'
import { JustifiedEvents } from '../../src/invariants/watches/w1-justified.ts'
import { ResumedWatch } from '../../src/invariants/watches/w6-resumed-watch.ts'
import { watchSees } from '../../src/invariants/watches/watch-match.ts'
import { WatchSequence } from '../../src/invariants/watches/w7-watch-sequence.ts'
import { zxid } from '../pages.ts'
import { create } from '../txns.ts'
import { peer, sessionAt, step, SyntheticRun, view } from './observed.ts'

function znodeAt(path: string, at: string): Znode {
  const zxids = { czxid: zxid(at), mzxid: zxid(at), pzxid: zxid(at) }
  const counts = { version: 0, createCount: 0, aversion: 0 }
  const rest = { ctime: 5, mtime: 5, ephemeralOwner: 0 as SessionId, reap: 0, acl: null } as const
  return Znode.of({ path, data: null, ...zxids, ...counts, ...rest })
}

function event(at: string, path: string, type: WatchEvent['type'] = 'created'): Delivery {
  return {
    type: 'watch-event',
    watch: 1,
    event: { type, path, zxid: zxid(at), data: null, stat: null },
  }
}

function reply(at: string): Delivery {
  return { type: 'reply', call: 1, zxid: zxid(at), result: { type: 'delete' } }
}

/**
 * Returns a run that creates /a at 1:1 and /a/b at 1:2. A session at peer 1 watches /a's children.
 */
function watchedRun(): { readonly run: SyntheticRun; readonly session: SessionHistory } {
  const run = new SyntheticRun()
  run.apply(zxid('1:1'), create('/a', 1))
  run.apply(zxid('1:2'), create('/a/b', 1))
  const session = sessionAt(1)
  session.watches.set(1, { number: 1, path: '/a', depth: 'children' })
  run.history.open(session)
  return { run, session }
}

describe('changes that a watch reports', () => {
  test.each<['node' | 'children' | 'subtree', string[]]>([
    ['node', ['/a']],
    ['children', ['/a', '/a/b']],
    ['subtree', ['/a', '/a/b', '/a/b/c']],
  ])('%s', (depth, seen) => {
    const paths = ['/', '/a', '/ab', '/a/b', '/a/b/c', '/b']
    const watch = { number: 1, path: '/a', depth }

    expect(paths.filter((path) => watchSees(watch, path))).toEqual(seen)
  })
})

describe('W1', () => {
  test.each<[string, Delivery]>([
    ['of a change that did not happen', event('1:2', '/a/b', 'deleted')],
    ['at another zxid', event('1:1', '/a/b')],
    ['of a path that the watch does not cover', event('1:1', '/')],
    ['of an unknown watch', { ...event('1:1', '/a'), watch: 2 } as Delivery],
  ])('finds an event %s', (_name, item) => {
    const { run, session } = watchedRun()

    expect(() => new JustifiedEvents(run).onDelivery(peer(1), session, item)).toThrow(/^W1:/)
  })

  test('accepts an event of a committed change', () => {
    const { run, session } = watchedRun()

    const invariant = new JustifiedEvents(run)
    expect(() => invariant.onDelivery(peer(1), session, event('1:2', '/a/b'))).not.toThrow()
  })
})

describe('W4', () => {
  test('finds an event after an answer or a read that includes its change', () => {
    const session = sessionAt(1)
    const invariant = new EventBeforeData()
    invariant.onDelivery(peer(1), session, event('1:3', '/a'))
    invariant.onDelivery(peer(1), session, reply('1:3'))
    expect(() => invariant.onDelivery(peer(1), session, event('1:3', '/a'))).toThrow(/^W4:/)

    const reading = { path: '/', zxid: zxid('1:9'), found: null, children: [] }
    invariant.onRead(peer(1), session, reading)
    expect(() => invariant.onDelivery(peer(1), session, event('1:8', '/a'))).toThrow(/^W4:/)
  })
})

describe('W5', () => {
  test('finds an event that is older than an answer before it', () => {
    const session = sessionAt(1)
    const invariant = new EventOrder()
    invariant.onDelivery(peer(1), session, reply('1:3'))

    expect(() => invariant.onDelivery(peer(1), session, event('1:2', '/a'))).toThrow(/^W5:/)
  })
})

describe('W6', () => {
  /** Checks the eighth step of a peer that remembers these changes. Both creates are applied. */
  function look(remembered: readonly (readonly [path: string, at: string])[]): void {
    const { run } = watchedRun()
    const recent = new RecentChanges({ maxRecentChanges: 9, maxRecentBytes: 9 }, zeroZxid)
    for (const [path, at] of remembered) recent.note('created', znodeAt(path, at), zxid(at))
    const invariant = new ResumedWatch(run)
    for (let count = 1; count <= 8; count += 1) {
      const applied = { lastApplied: zxid(count < 8 ? '1:1' : '1:2') }
      invariant.onStep(step(peer(1, { recent }), view(), view(applied)))
    }
  }

  test.each<[string, (readonly [string, string])[]]>([
    ['forgets a change', [['/a', '1:1']]],
    ['remembers a change that did not happen', [['/a', '1:1'], ['/a/c', '1:2']]], // oxfmt-ignore
    ['remembers a change twice', [['/a', '1:1'], ['/a/b', '1:2'], ['/a/b', '1:2']]], // oxfmt-ignore
  ])('finds a peer that %s', (_name, remembered) => {
    expect(() => look(remembered)).toThrow(/^W6:/)
  })

  test('accepts a peer that remembers exactly the changes in the log', () => {
    expect(() => look([['/a', '1:1'], ['/a/b', '1:2']])).not.toThrow() // oxfmt-ignore
  })
})

describe('W7', () => {
  const delivering = (...items: readonly Delivery[]): Effect[] => [
    { type: 'deliver', to: 7 as SessionId, items },
  ]
  const [before, after] = [view(), view({ lastApplied: zxid('1:2') })]

  function apply(effects: readonly Effect[], events: readonly Event[] = []): void {
    const { run } = watchedRun()
    const invariant = new WatchSequence(run)
    invariant.onStart(peer(1))
    invariant.onStep(step(peer(1), before, after, events, effects))
  }

  const all = [event('1:1', '/a'), event('1:2', '/a/b')]

  test('accepts all changes in order', () => {
    expect(() => apply(delivering(...all))).not.toThrow()
  })

  test.each<[string, readonly Effect[]]>([
    ['a missing event', delivering(all[0]!)],
    ['a watch without any event', []],
    ['an event that comes twice', delivering(all[0]!, ...all)],
    ['events in another order', delivering(all[1]!, all[0]!)],
    ['a gap without a snapshot', delivering({ type: 'watch-gap', watch: 1 })],
  ])('finds %s', (_name, effects) => {
    expect(() => apply(effects)).toThrow(/^W7:/)
  })

  test('a watch that is added in this step receives the remaining changes', () => {
    const added: Event = {
      type: 'watch-added',
      session: 7 as SessionId,
      watch: 1,
      path: '/a',
      depth: 'children',
    }

    expect(() => apply(delivering(all[1]!), [added])).not.toThrow()
    expect(() => apply(delivering(all[1]!, all[0]!), [added])).toThrow(/^W7:/)
  })

  test('a received snapshot may skip changes if the watch gets a gap', () => {
    const received: Event = { type: 'snapshot-received', transfer: 1, replica: null as never }

    expect(() => apply(delivering({ type: 'watch-gap', watch: 1 }), [received])).not.toThrow()
    expect(() => apply([], [received])).toThrow(/^W7:/)
  })

  test('a snapshot allows one gap, and no wrong events', () => {
    const { run } = watchedRun()
    const invariant = new WatchSequence(run)
    const received: Event = { type: 'snapshot-received', transfer: 1, replica: null as never }
    const gap: Delivery = { type: 'watch-gap', watch: 1 }
    const stepOf = (...items: readonly Delivery[]) =>
      step(peer(1), before, after, [], delivering(...items))
    invariant.onStep(step(peer(1), before, before, [received]))
    expect(() => invariant.onStep(stepOf(gap, event('1:1', '/x')))).toThrow(/^W7:/)
    expect(() => invariant.onStep(stepOf(gap, all[1]!))).not.toThrow()

    expect(() => invariant.onStep(stepOf(gap))).toThrow(/^W7:/)
  })

  test('a step of another peer does not concern the session', () => {
    const { run } = watchedRun()
    const elsewhere = step(peer(2), before, after)

    expect(() => new WatchSequence(run).onStep(elsewhere)).not.toThrow()
    expect(run.changesBetween(0 as Zxid, zxid('1:2'))).toHaveLength(2)
  })
})
