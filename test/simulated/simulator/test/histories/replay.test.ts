import type { CallEntry, EventEntry, HistoryEntry } from '@conclave/sim'
import { describe, expect, test } from 'vitest'
import { sessionText, type LoggedTxn } from '../../src/histories/committed-order.ts'
import { checkReplay } from '../../src/histories/replay.ts'
import { logAsTold } from '../../src/histories/told-log.ts'
import { Service } from './service.ts'
import {
  create,
  createEphemeral,
  createSequential,
  get,
  read,
  remove,
  set,
  Story,
  version,
} from '../../../../../packages/sim/test/histories/synthetic.ts'

const epoch = 3 * 2 ** 32

/** Returns the zxid with this counter. */
function at(counter: number): number {
  return epoch + counter
}

/**
 * Returns a log: sessions p and q open at 1 and 2. /a is created with "0" at 3, set by p to "p" at
 * 4, by q to "q" at 5, and by p to "r" at 6.
 */
function committed(): {
  readonly log: readonly LoggedTxn[]
  readonly p: string
  readonly q: string
} {
  const service = new Service()
  const [p, q] = [service.openSession(), service.openSession()]
  service.write(p, create('/a', '0'))
  service.write(p, set('/a', 'p'))
  service.write(q, set('/a', 'q'))
  service.write(p, set('/a', 'r'))
  return { log: service.log, p: sessionText(p), q: sessionText(q) }
}

const { log, p, q } = committed()

/** Returns the correct history of these writes. */
function right(): Story {
  return new Story()
    .ok(p, [0, 9], create('/a', '0'), { path: '/a', stat: { version: 0 } }, { zxid: at(3) })
    .ok(p, [10, 19], set('/a', 'p'), version(1), { zxid: at(4) })
    .ok(q, [20, 29], set('/a', 'q'), version(2), { zxid: at(5) })
    .ok(p, [30, 39], set('/a', 'r'), version(3), { zxid: at(6) })
}

function rulesOf(entries: readonly HistoryEntry[], txns = log, maxStaleUs?: number): string[] {
  const { problems } = checkReplay(entries, txns, { maxStaleUs })
  return [...new Set(problems.map((problem) => problem.rule))]
}

/** Returns that history with one changed entry. */
function changed(index: number, fields: Partial<CallEntry>): HistoryEntry[] {
  return right().entries.map((entry, place) => (place === index ? { ...entry, ...fields } : entry))
}

test('a correct history passes', () => {
  const story = right()
    .ok(q, [40, 49], get('/a', 'local'), read('q', 2), { zxid: at(5) })
    .ok(q, [50, 59], { type: 'sync' }, null, { zxid: at(6) })
    .ok(q, [60, 69], get('/a'), read('r', 3), { zxid: at(6) })

  expect(checkReplay(story.entries, log)).toEqual({ problems: [], txns: 6, placed: 4 })
})

describe('C1', () => {
  test.each<[string, HistoryEntry[]]>([
    ['an answered write without a txn', changed(3, { zxid: at(7) })],
    ['an answered write whose txn is of another session', changed(3, { session: q })],
    ['an answered write whose txn is another write', changed(3, { operation: set('/a', 'x') })],
    ['a version that is not in the txn', changed(3, { result: version(4) })],
    ['two writes at one zxid', [...right().entries, ...changed(3, { id: 9 }).slice(3)]],
    [
      'a refusal of a committed write',
      changed(3, { outcome: 'not-applied', error: 'BAD_VERSION' }),
    ],
    [
      'a definite failure that had an effect',
      changed(3, { outcome: 'not-applied', error: 'TIMEOUT', zxid: undefined, result: undefined }),
    ],
    ['a txn without a call', changed(3, { operation: get('/a'), result: read('r', 3) })],
    ['two calls with the same id', changed(3, { id: 2 })],
  ])('finds %s', (_, entries) => {
    expect(rulesOf(entries)).toContain('C1')
  })

  test('finds a write that was committed twice', () => {
    const service = new Service()
    const session = service.openSession()
    service.write(session, create('/a', '0'))
    service.write(session, remove('/a'))
    service.write(session, create('/a', '0'))
    const once = new Story()
      .unknown(sessionText(session), 0, create('/a', '0'))
      .ok(sessionText(session), [0, 9], remove('/a'))

    expect(rulesOf(once.entries, service.log)).toEqual(['C1'])
  })

  test('a write without a zxid is found by its content', () => {
    const entries = right().entries.map((entry) => ({ ...entry, zxid: undefined }))

    expect(checkReplay(entries, log)).toEqual({ problems: [], txns: 6, placed: 4 })
  })

  test('a write without an answer has one txn, or none', () => {
    const unanswered = changed(3, { outcome: 'unknown', zxid: undefined, result: undefined })
    const more = new Story().unknown(q, 90, set('/a', 'never')).entries

    expect(rulesOf([...unanswered, ...more.map((entry) => ({ ...entry, id: 9 }))])).toEqual([])
  })

  test('if one of two equal deletes has no answer, either can be the one in the log', () => {
    const service = new Service()
    const session = service.openSession()
    const name = sessionText(session)
    service.write(session, create('/a'))
    service.write(session, remove('/a'))
    const story = new Story()
      .ok(name, [0, 9], create('/a'))
      .unknown(name, 10, remove('/a'))
      .ok(name, [20, 29], remove('/a'))

    expect(rulesOf(story.entries, service.log)).toEqual([])
  })

  test('a sequential create is found by its name without digits', () => {
    const service = new Service()
    const session = service.openSession()
    service.write(session, createSequential('/s-', 'x'))
    const story = new Story().unknown(sessionText(session), 0, createSequential('/s-', 'x'))

    expect(checkReplay(story.entries, service.log)).toEqual({ problems: [], txns: 2, placed: 1 })
  })
})

describe('the order of writes', () => {
  test('C2: finds a write that comes before one that was answered before its call', () => {
    expect(rulesOf(changed(3, { calledAt: 11, returnedAt: 12 }))).toContain('C2')
  })

  test('C2: finds a write without an answer that comes too early', () => {
    const late = { outcome: 'unknown', zxid: undefined, result: undefined, calledAt: 35 } as const

    expect(rulesOf(changed(2, late))).toEqual([])
    expect(rulesOf(changed(2, { ...late, calledAt: 40 }))).toEqual(['C2'])
  })

  test('C5: finds writes of a session that are in another order than its calls', () => {
    const turned = [
      { id: 4, calledAt: 5, returnedAt: 45 },
      { id: 2, calledAt: 6, returnedAt: 46 },
    ]
    const entries = right().entries.map((entry, place) => {
      if (place === 1) return { ...entry, ...turned[0] }
      return place === 3 ? { ...entry, ...turned[1] } : entry
    })

    expect(rulesOf(entries)).toEqual(['C5'])
  })

  test('C5: finds answers in another order than the calls', () => {
    const entries = changed(1, { returnedAt: 99 }).map((entry, place) =>
      place === 3 ? { ...entry, calledAt: 15 } : entry,
    )

    expect(rulesOf(entries)).toEqual(['C5'])
  })
})

describe('reads', () => {
  type Reads = (story: Story) => Story

  test.each<[string, string, Reads]>([
    [
      'C3',
      'other data than at its zxid',
      (s) => s.ok(q, [40, 49], get('/a', 'local'), read('q', 2), { zxid: at(6) }),
    ],
    [
      'C3',
      'another version than at its zxid',
      (s) => s.ok(q, [40, 49], get('/a'), read('r', 2), { zxid: at(6) }),
    ],
    [
      'C3',
      'a znode that does not exist',
      (s) => s.ok(q, [40, 49], get('/b'), { stat: { version: 0 } }, { zxid: at(6) }),
    ],
    [
      'C3',
      'no znode although there is one',
      (s) => s.ok(q, [40, 49], get('/a'), null, { zxid: at(6) }),
    ],
    [
      'C3',
      'other children',
      (s) =>
        s.ok(
          q,
          [40, 49],
          { type: 'children', path: '/', read: 'linearizable' },
          { names: [] },
          { zxid: at(6) },
        ),
    ],
    [
      'C3',
      'data and version of different states',
      (s) => s.ok(q, [40, 49], get('/a', 'local'), read('q', 3)),
    ],
    [
      'C4',
      'a read that is older than the one before',
      (s) =>
        s
          .ok(q, [40, 49], get('/a', 'local'), read('r', 3), { zxid: at(6) })
          .ok(q, [50, 59], get('/a', 'local'), read('q', 2), { zxid: at(5) }),
    ],
    [
      'C4',
      'a read that is older than the one before, without zxids',
      (s) =>
        s
          .ok(q, [40, 49], get('/a', 'local'), read('r', 3))
          .ok(q, [50, 59], get('/a', 'local'), read('q', 2)),
    ],
    [
      'C6',
      "a read without the session's own write",
      (s) => s.ok(q, [40, 49], get('/a', 'local'), read('p', 1), { zxid: at(4) }),
    ],
    [
      'C6',
      "a read without the session's own write, without zxids",
      (s) => s.ok(q, [40, 49], get('/a', 'local'), read('p', 1)),
    ],
    [
      'C7',
      'a sync that does not include an answered write',
      (s) => s.ok(q, [40, 49], { type: 'sync' }, null, { zxid: at(5) }),
    ],
    [
      'C7',
      'a read that is older than a sync before it',
      (s) => s.ok(q, [40, 49], { type: 'sync' }).ok(q, [50, 59], get('/a', 'local'), read('q', 2)),
    ],
    [
      'C8',
      'a linearizable read without an answered write',
      (s) => s.ok(q, [40, 49], get('/a'), read('q', 2), { zxid: at(5) }),
    ],
    [
      'C8',
      'a linearizable read without an answered write, without zxids',
      (s) => s.ok(q, [40, 49], get('/a'), read('q', 2)),
    ],
    [
      'C8',
      'a linearizable read that is older than an answered local read',
      (s) =>
        s
          .ok(p, [31, 33], get('/a', 'local'), read('r', 3))
          .ok(q, [34, 49], get('/a'), read('q', 2)),
    ],
    [
      'C10',
      'a value that nobody wrote',
      (s) => s.ok(q, [40, 49], get('/a', 'local'), read('x', 3), { zxid: at(6) }),
    ],
    [
      'C10',
      'a value that is written later',
      (s) => s.ok(q, [21, 29], get('/a', 'local'), read('r', 3)),
    ],
  ])('%s: finds %s', (rule, _, reads) => {
    expect(rulesOf(reads(right()).entries)).toContain(rule)
  })

  test('C9: finds reads that are older than the limit, if there is one', () => {
    const { entries } = right().ok('5', [100, 109], get('/a', 'local'), read('p', 1))

    expect(rulesOf(entries)).toEqual([])
    expect(rulesOf(entries, log, 60)).toEqual(['C9'])
    expect(rulesOf(entries, log, 80)).toEqual([])
  })
})

describe('watch events', () => {
  function seen(counter: number, when: number, fields: Partial<EventEntry> = {}): EventEntry {
    const change = counter === 3 ? 'created' : 'changed'
    const watch = { session: q, watch: 1, watched: '/a', depth: 'node' } as const
    return { type: 'event', ...watch, at: when, change, path: '/a', zxid: at(counter), ...fields }
  }

  test('all changes in order, before the answers that include them, pass', () => {
    const events = [seen(3, 8), seen(4, 18), seen(5, 28), seen(6, 38)]

    expect(rulesOf([...right().entries, ...events])).toEqual([])
  })

  test.each<[string, string, EventEntry[]]>([
    ['W1', 'a change that was not committed', [seen(6, 38, { change: 'deleted' })]],
    ['W1', 'a change that its watch does not cover', [seen(6, 38, { watched: '/b' })]],
    // The answer to q at 29 has the zxid of its own write.
    ['W4', 'a change after the answer that includes it', [seen(5, 30)]],
    ['W4', 'a change after an answer that includes a later one', [seen(4, 30)]],
    ['W5', 'changes in another order', [seen(6, 26), seen(5, 27)]],
    ['W7', 'a missing change', [seen(3, 8), seen(5, 28)]],
  ])('%s: finds %s', (rule, _, events) => {
    expect(rulesOf([...right().entries, ...events])).toContain(rule)
  })

  test('W7: changes may be missing at a gap', () => {
    const events = [seen(3, 8), seen(0, 20, { change: 'gap', zxid: undefined }), seen(5, 28)]

    expect(rulesOf([...right().entries, ...events])).toEqual([])
  })
})

describe('the log', () => {
  test('an impossible log is reported with the invariant that it violates', () => {
    const jump = log.map((one) =>
      one.txn.type === 'set' ? { ...one, txn: { ...one.txn, version: one.txn.version + 1 } } : one,
    )

    expect(rulesOf(right().entries, jump)).toContain('D3')
    expect(rulesOf(right().entries, [...log, ...log])).toContain('Z5')
  })

  test('a read of only half a transaction is found', () => {
    const service = new Service()
    const session = service.openSession()
    const name = sessionText(session)
    service.write(session, create('/a', '0'))
    service.write(session, create('/b', '0'))
    const both = {
      type: 'transaction',
      operations: [
        { type: 'set', path: '/a', value: 'x' },
        { type: 'set', path: '/b', value: 'x' },
      ],
    } as const
    service.write(session, both)
    const story = new Story()
      .ok(name, [0, 1], create('/a', '0'))
      .ok(name, [2, 3], create('/b', '0'))
      .ok(name, [4, 5], both, null, { zxid: at(4) })
      .ok('5', [6, 7], get('/a', 'local'), read('x', 1), { zxid: at(4) })
      .ok('5', [8, 9], get('/b', 'local'), read('0', 0), { zxid: at(4) })

    expect(rulesOf(story.entries, service.log)).toEqual(['C3'])
  })

  test("logAsTold makes the log from the clients' answers", () => {
    const { entries } = right().ok(q, [40, 49], get('/a', 'local'), read('p', 1))
    const { log: made } = logAsTold(entries)

    expect(made?.map(({ zxid, txn }) => [zxid - epoch, txn.type])).toEqual([
      [1, 'create-session'],
      [2, 'create-session'],
      [3, 'create'],
      [4, 'set'],
      [5, 'set'],
      [6, 'set'],
    ])
    expect(rulesOf(right().entries, made ?? [])).toEqual([])
    expect(rulesOf(entries, made ?? [])).toEqual(['C6'])
  })

  test.each<[string, RegExp, Story]>([
    ['a write without an answer', /zxid of .* set/, right().unknown(p, 90, set('/a', 'x'))],
    ['an answer without a zxid', /zxid of .* delete/, right().ok(p, [90, 99], remove('/a'))],
    [
      'an ephemeral whose end nobody saw',
      /\/e/,
      right().ok(p, [90, 99], createEphemeral('/e'), { path: '/e' }, { zxid: at(7) }),
    ],
    [
      'a write that is impossible at its zxid',
      /refused \(NO_NODE\)/,
      right().ok(p, [90, 99], set('/x', 'x'), version(1), { zxid: at(7) }),
    ],
  ])('logAsTold returns no log for %s', (_, reason, story) => {
    expect(logAsTold(story.entries)).toEqual({
      log: null,
      reason: expect.stringMatching(reason) as string,
    })
  })
})
