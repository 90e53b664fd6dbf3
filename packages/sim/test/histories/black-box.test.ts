import { describe, expect, test } from 'vitest'
import { checkBlackBox } from '../../src/histories/black-box.ts'
import {
  children,
  create,
  createEphemeral,
  createReapable,
  createSequential,
  exists,
  get,
  read,
  remove,
  set,
  Story,
  version,
} from './synthetic.ts'

function verdictOf({ entries }: Story): string {
  return checkBlackBox(entries).verdict
}

/** Returns a history in which /a was created with "0". */
function begun(): Story {
  return new Story().ok('z', [0, 1], create('/a', '0'), version(0))
}

describe('C11: histories without a valid order', () => {
  test.each<[string, Story]>([
    [
      'a lost update: two sets with the same expected version',
      begun()
        .ok('p', [10, 20], set('/a', 'p', 0), version(1))
        .ok('q', [10, 20], set('/a', 'q', 0), version(1)),
    ],
    [
      'a lost update: a write without an effect',
      begun()
        .ok('p', [10, 20], set('/a', 'p'), version(1))
        .ok('q', [30, 40], set('/a', 'q'), version(1)),
    ],
    [
      'a stale linearizable read',
      begun()
        .ok('p', [10, 20], set('/a', 'p'), version(1))
        .ok('q', [30, 40], get('/a'), read('0', 0)),
    ],
    ['a read of data that nobody wrote', begun().ok('q', [30, 40], get('/a'), read('x', 0))],
    [
      'a read of data that is written later',
      begun()
        .ok('q', [30, 40], get('/a'), read('p', 1))
        .ok('p', [50, 60], set('/a', 'p'), version(1)),
    ],
    [
      'a write that took effect twice',
      begun()
        .ok('p', [10, 20], set('/a', 'p'), version(1))
        .ok('q', [30, 40], get('/a'), read('p', 2)),
    ],
    [
      'a definite failure that had an effect',
      begun()
        .failed('p', [10, 20], set('/a', 'p'), 'TIMEOUT')
        .ok('q', [30, 40], get('/a'), read('p', 1)),
    ],
    [
      'writes in another order than their calls',
      begun()
        .ok('p', [10, 20], set('/a', 'p'), version(2))
        .ok('q', [30, 40], set('/a', 'q'), version(1)),
    ],
    [
      'a version that jumps',
      begun()
        .ok('p', [10, 20], set('/a', 'p'), version(1))
        .ok('p', [30, 40], set('/a', 'q'), version(3)),
    ],
    [
      'two reads that disagree about an order',
      begun()
        .unknown('p', 10, set('/a', 'p'))
        .ok('q', [20, 30], get('/a'), read('p', 1))
        .ok('r', [40, 50], get('/a'), read('0', 0)),
    ],
    [
      'a znode created twice',
      new Story().ok('p', [0, 9], create('/a', 'p')).ok('q', [0, 9], create('/a', 'q')),
    ],
    [
      'NODE_EXISTS for a znode that does not exist',
      new Story().failed('p', [0, 9], create('/a'), 'NODE_EXISTS'),
    ],
    ['NO_NODE for a znode that exists', begun().failed('p', [5, 9], set('/a', 'p'), 'NO_NODE')],
    [
      'BAD_VERSION for the right version',
      begun().failed('p', [5, 9], set('/a', 'p', 0), 'BAD_VERSION'),
    ],
    [
      'a delete of a znode that was deleted before',
      begun().ok('p', [5, 9], remove('/a')).ok('q', [10, 19], remove('/a')),
    ],
    [
      'a delete of a znode with children',
      begun()
        .ok('p', [5, 9], create('/a/b'))
        .ok('p', [10, 19], children('/a'), { names: ['b'] })
        .ok('q', [20, 29], remove('/a'))
        .ok('p', [30, 39], exists('/a/b'), version(0)),
    ],
    ['a child that nobody created', begun().ok('p', [5, 9], children('/a'), { names: ['b'] })],
    [
      'a child that is missing in a list',
      begun().ok('p', [5, 9], create('/a/b')).ok('p', [10, 19], children('/a'), { names: [] }),
    ],
    [
      'an ephemeral that exists after the close of its session',
      new Story()
        .ok('p', [0, 9], createEphemeral('/e', 'p'), version(0))
        .ok('p', [10, 19], { type: 'close-session' })
        .ok('q', [20, 29], get('/e'), read('p', 0)),
    ],
    [
      'a persistent znode that is deleted with a session',
      new Story()
        .ok('p', [0, 9], create('/e', 'p'), version(0))
        .ok('p', [10, 19], { type: 'close-session' })
        .ok('q', [20, 29], get('/e'), null),
    ],
    [
      'a subtree that is deleted only partly',
      begun()
        .ok('p', [5, 9], create('/a/b', 'b'), version(0))
        .ok('p', [10, 19], { type: 'delete', path: '/a', recursive: true })
        .ok('q', [20, 29], get('/a/b'), read('b', 0)),
    ],
    [
      'a sequential create whose answer has a wrong path',
      new Story()
        .ok('p', [0, 9], createSequential('/q-', 'p'), {
          path: '/q-0000000000',
          stat: { version: 0 },
        })
        .ok('q', [10, 19], get('/q-0000000000'), null),
    ],
  ])('finds %s', (_, story) => {
    expect(verdictOf(story)).toBe('violation')
  })

  test('finds a transaction that one reader saw only half of', () => {
    const story = new Story()
      .ok('z', [0, 1], create('/a', '0'))
      .ok('z', [2, 3], create('/b', '0'))
      .ok('p', [10, 50], {
        type: 'transaction',
        operations: [
          { type: 'set', path: '/a', value: 'p' },
          { type: 'set', path: '/b', value: 'p' },
        ],
      })
      .ok('q', [20, 25], get('/a'), read('p', 1))
      .ok('q', [30, 35], get('/b'), read('0', 0))

    expect(verdictOf(story)).toBe('violation')
  })

  test('an explanation has the longest order found, and the calls that cannot be next', () => {
    const story = begun()
      .ok('p', [10, 20], set('/a', 'p'), version(1))
      .ok('q', [30, 40], get('/a'), read('0', 0))

    expect(checkBlackBox(story.entries).problems).toEqual([
      [
        'no order explains all results for /a',
        'the longest order found has 2 of 3 operations:',
        '  z#1 [0.000000 s to 0.000001 s] create /a "0" → version 0',
        '  p#2 [0.000010 s to 0.000020 s] set /a "p" → version 1',
        'after them:',
        '  /a has version 1 and "p"',
        'none of these can be next:',
        '  q#3 [0.000030 s to 0.000040 s] linearizable get /a → "0", version 0',
      ].join('\n'),
    ])
  })
})

describe('a call without an answer', () => {
  test('can have had its effect', () => {
    const story = begun()
      .unknown('p', 10, set('/a', 'p'))
      .ok('q', [20, 30], set('/a', 'q'), version(2))

    expect(verdictOf(story)).toBe('ok')
  })

  test('can have its effect long after its session cancelled it', () => {
    const story = begun()
      .unknown('p', 10, set('/a', 'p'))
      .ok('q', [20, 30], get('/a'), read('0', 0))
      .ok('q', [90, 99], get('/a'), read('p', 1))

    expect(verdictOf(story)).toBe('ok')
  })

  test('can have no effect', () => {
    const story = begun()
      .unknown('p', 10, set('/a', 'p'))
      .ok('q', [20, 30], set('/a', 'q'), version(1))
      .ok('q', [40, 50], get('/a'), read('q', 1))

    expect(verdictOf(story)).toBe('ok')
  })

  test('cannot have its effect twice', () => {
    const story = begun()
      .unknown('p', 10, set('/a', 'p'))
      .ok('q', [20, 30], set('/a', 'q'), version(2))
      .ok('q', [40, 50], set('/a', 'r'), version(4))

    expect(verdictOf(story)).toBe('violation')
  })

  test('cannot have its effect before the call', () => {
    const story = begun()
      .ok('q', [20, 30], get('/a'), read('p', 1))
      .unknown('p', 40, set('/a', 'p'))

    expect(verdictOf(story)).toBe('violation')
  })

  test('has had its effect once a client has read it', () => {
    const story = begun()
      .unknown('p', 10, set('/a', 'p'))
      .ok('q', [20, 30], get('/a'), read('p', 1))
      .ok('r', [40, 50], get('/a'), read('p', 1))

    const { verdict, steps } = checkBlackBox(story.entries)
    expect(verdict).toBe('ok')
    expect(steps).toBeLessThan(10)
  })

  test('can be a sequential create of any path that fits', () => {
    const made = { path: '/q-0000000001', stat: { version: 0 } }
    const story = new Story()
      .unknown('p', 0, createSequential('/q-', 'p'))
      .ok('q', [10, 19], createSequential('/q-', 'q'), made)
      .ok('q', [20, 29], children('/'), { names: ['q-0000000000', 'q-0000000001'] })

    expect(verdictOf(story)).toBe('ok')
  })

  test('can have created the parents of a sequential znode whose path is unknown', () => {
    const parents = { ...createSequential('/d/e/q-', 'p'), parents: true } as const
    const story = new Story()
      .unknown('p', 0, parents)
      .ok('q', [10, 19], get('/d'), read(null, 0))
      .ok('q', [20, 29], set('/d/e', 'q'), version(1))

    expect(verdictOf(story)).toBe('ok')
  })

  test('can be the end of a session that nobody closed', () => {
    const story = new Story()
      .ok('p', [0, 9], createEphemeral('/e', 'p'), version(0))
      .ok('q', [20, 29], get('/e'), read('p', 0))
      .ok('q', [30, 39], get('/e'), null)

    expect(verdictOf(story)).toBe('ok')
  })
})

describe('local reads', () => {
  test('can be older than a write, unless the session has seen the write', () => {
    const story = begun()
      .ok('p', [10, 20], set('/a', 'p'), version(1))
      .ok('q', [30, 40], get('/a', 'local'), read('0', 0))
      .ok('q', [50, 60], get('/a', 'local'), read('p', 1))

    expect(verdictOf(story)).toBe('ok')
  })

  test.each<[string, Story]>([
    [
      'a session that reads an older state than before',
      begun()
        .ok('p', [10, 20], set('/a', 'p'), version(1))
        .ok('q', [30, 40], get('/a', 'local'), read('p', 1))
        .ok('q', [50, 60], get('/a', 'local'), read('0', 0)),
    ],
    [
      'a session that does not read its own write',
      begun()
        .ok('p', [10, 20], set('/a', 'p'), version(1))
        .ok('p', [30, 40], get('/a', 'local'), read('0', 0)),
    ],
    [
      'a read after a sync that does not include the writes before the sync',
      begun()
        .ok('p', [10, 20], set('/a', 'p'), version(1))
        .ok('q', [30, 40], { type: 'sync' })
        .ok('q', [50, 60], get('/a', 'local'), read('0', 0)),
    ],
    [
      'a local read that is older than a linearizable one before it',
      begun()
        .ok('p', [10, 20], set('/a', 'p'), version(1))
        .ok('q', [30, 40], get('/a'), read('p', 1))
        .ok('q', [50, 60], get('/a', 'local'), read('0', 0)),
    ],
    [
      'a read without the znode that caused an earlier refusal',
      new Story()
        .ok('p', [5, 13], create('/a', 'p'), version(0))
        .failed('q', [4, 9], create('/a', 'q'), 'NODE_EXISTS')
        .ok('q', [12, 20], get('/a', 'local'), null),
    ],
    [
      'a read of a later write',
      begun()
        .ok('q', [10, 20], get('/a', 'local'), read('p', 1))
        .ok('p', [30, 40], set('/a', 'p'), version(1)),
    ],
  ])('finds %s', (_, story) => {
    expect(verdictOf(story)).toBe('violation')
  })
})

describe('the limit of steps', () => {
  /** Returns a history that needs many steps: many simultaneous sets, and one impossible read. */
  function hard(): Story {
    const story = begun()
    for (let writer = 0; writer < 12; writer += 1) {
      story.ok(`w${writer}`, [10, 90], set('/a', `${writer}`))
    }
    return story.ok('q', [95, 99], { type: 'get', path: '/a', read: 'linearizable' }, read('x', 12))
  }

  test('a search that reaches its limit is not a pass', () => {
    const report = checkBlackBox(hard().entries, { maxSteps: 5 })

    expect(report.verdict).toBe('unknown')
    expect(report.undecided).toEqual(['/a'])
    expect(report.problems).toEqual([])
  })

  test('a violation in another group is still found', () => {
    const story = hard().ok('q', [95, 99], get('/b'), read('x', 0))

    expect(checkBlackBox(story.entries, { maxSteps: 5 }).verdict).toBe('violation')
  })

  test('a sufficient limit gives a verdict', () => {
    expect(checkBlackBox(hard().entries).verdict).toBe('violation')
  })
})

describe('a container or a znode with a TTL', () => {
  const begun = () => new Story().ok('p', [0, 9], createReapable('/t', 'p'), version(0))

  test('can be deleted by the ensemble at any time, and created again', () => {
    const story = begun()
      .ok('q', [10, 19], get('/t'), read('p', 0))
      .ok('q', [20, 29], get('/t'), null)
      .ok('q', [30, 39], createReapable('/t', 'q'), version(0))
      .ok('q', [40, 49], get('/t'), null)

    expect(verdictOf(story)).toBe('ok')
  })

  test('does not depend on its session, and is deleted only once', () => {
    const story = begun()
      .ok('p', [10, 19], { type: 'close-session' })
      .ok('q', [20, 29], get('/t'), read('p', 0))
      .ok('q', [30, 39], get('/t'), null)
    expect(verdictOf(story)).toBe('ok')

    expect(verdictOf(story.ok('q', [40, 49], get('/t'), read('p', 0)))).toBe('violation')
  })

  test('is not deleted while it has a child', () => {
    const story = begun()
      .ok('p', [10, 19], create('/t/child', 'c'), version(0))
      .ok('q', [20, 29], get('/t'), null)
      .ok('q', [30, 39], children('/t'), { names: ['child'] })
    expect(verdictOf(story)).toBe('violation')
  })

  test('does not make a later persistent znode at its path deletable', () => {
    const story = begun()
      .ok('p', [10, 19], remove('/t'))
      .ok('p', [20, 29], create('/t', 'again'), version(0))
      .ok('q', [30, 39], get('/t'), null)
    expect(verdictOf(story)).toBe('violation')
  })
})
