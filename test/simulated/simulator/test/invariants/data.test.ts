import { describe, expect, test } from 'vitest'
import type { SessionId, SnapshotRecord, Stat, Txn, WriteRequest } from '@conclave/core/internal'
import { Atomicity } from '../../src/invariants/state/d4-atomicity.ts'
import { ExactlyOnce } from '../../src/invariants/state/r2-exactly-once.ts'
import { Outcomes } from '../../src/invariants/state/d5-outcomes.ts'
import { ReplicatedNumbers } from '../../src/invariants/state/r3-replicated-numbers.ts'
import { RestartEquivalence } from '../../src/invariants/state/d2-restart-equivalence.ts'
import { ResultStat } from '../../src/invariants/state/d3-stat.ts'
import { SequentialNames } from '../../src/invariants/calls/q1-sequential-names.ts'
import { StoredSnapshot } from '../../src/disk/stored-snapshot.ts'
import { pageAt, zxid } from '../pages.ts'
import { create, createRequest, createSession, header, refusal, session } from '../txns.ts'
import { call, peer, sessionAt, step, SyntheticRun, view } from './observed.ts'

/** Returns a run in which 1:1 created the session, and 1:2 the znode /a. */
function runWithA(): SyntheticRun {
  const run = new SyntheticRun()
  run.apply(zxid('1:1'), createSession)
  run.apply(zxid('1:2'), create('/a'))
  return run
}

/** Returns the stat of /a in that run, with these changes. */
function statOfA(fields: Partial<Stat> = {}): Stat {
  const at = zxid('1:2')
  const times = { czxid: at, mzxid: at, pzxid: at, ctime: 5, mtime: 5 }
  const counts = { version: 0, cversion: 0, aversion: 0, dataLength: 0, numChildren: 0 }
  return { ...times, ...counts, ephemeralOwner: 0 as SessionId, ...fields }
}

describe('D2', () => {
  const znode = {
    path: '/a',
    data: null,
    czxid: zxid('1:2'),
    mzxid: zxid('1:2'),
    pzxid: zxid('1:2'),
    ctime: 5,
    mtime: 5,
    version: 0,
    createCount: 0,
    aversion: 0,
    ephemeralOwner: 0 as SessionId,
    reap: 0,
    acl: null,
  }
  const root = {
    ...znode,
    path: '/',
    data: new Uint8Array(),
    czxid: 0 as never,
    mzxid: 0 as never,
    ctime: 0,
    mtime: 0,
    createCount: 1,
  }
  const record = {
    id: session,
    timeoutMs: 1_000,
    password: new Uint8Array(16),
    host: 1,
    hostedSince: zxid('1:1'),
    lastRequestId: 1,
  }
  const right: SnapshotRecord[] = [
    { type: 'znode', znode: root },
    { type: 'znode', znode },
    { type: 'session', session: record },
  ]

  const readOnly = [{ permissions: 1, scheme: 'world', id: 'anyone' }]

  /** The znodes that every tree has. */
  const system = ['/zookeeper', '/zookeeper/quota', '/zookeeper/config'].map(
    (path): SnapshotRecord => {
      const version = path === '/zookeeper/config' ? -1 : 0
      const acl = path === '/zookeeper/config' ? readOnly : null
      const blank = { pzxid: 0 as never, version, aversion: version, acl, createCount: 0 }
      return { type: 'znode', znode: { ...root, path, ...blank } }
    },
  )

  function start(records: readonly SnapshotRecord[]): void {
    const snapshot = new StoredSnapshot()
    const end = { last: zxid('1:2'), crc: 1 }
    const counts = { znodeCount: 5, sessionCount: 1 }
    snapshot.write([...records, ...system], { end, digest: '', ...counts, configuration: null })
    new RestartEquivalence(runWithA()).onStart(peer(1, { snapshot }))
  }

  test('accepts a snapshot that is equal to the state', () => {
    expect(() => start(right)).not.toThrow()
  })

  test.each<[string, readonly SnapshotRecord[]]>([
    ['a missing znode', [right[0]!, right[2]!]],
    ['a missing session', right.slice(0, 2)],
    ['an additional znode', [...right, { type: 'znode', znode: { ...znode, path: '/b' } }]],
    [
      'another pzxid',
      [right[0]!, { type: 'znode', znode: { ...znode, pzxid: zxid('1:1') } }, right[2]!],
    ],
    ['another aversion', right.with(1, { type: 'znode', znode: { ...znode, aversion: 1 } })],
    ['another ACL', right.with(1, { type: 'znode', znode: { ...znode, acl: readOnly } })],
    [
      'another count of creates',
      [{ type: 'znode', znode: { ...root, createCount: 0 } }, ...right.slice(1)],
    ],
    [
      'another session',
      [...right.slice(0, 2), { type: 'session', session: { ...record, timeoutMs: 5 } }],
    ],
    [
      'another host of a session',
      [...right.slice(0, 2), { type: 'session', session: { ...record, host: 2 } }],
    ],
  ])('finds %s', (_name, records) => {
    expect(() => start(records)).toThrow(/^D2:/)
  })
})

describe('D3', () => {
  const host = sessionAt(1)
  const request: WriteRequest = {
    type: 'create',
    path: '/a',
    data: null,
    mode: 'persistent',
    sequential: false,
    acl: null,
    parents: false,
  }
  const answer = (stat: Stat) =>
    call(
      host,
      { type: 'reply', zxid: zxid('1:2'), result: { type: 'create', path: '/a', stat } },
      { request },
    )

  test('accepts the stat of the znode at its txn', () => {
    const invariant = new ResultStat(runWithA())

    expect(() => invariant.onAnswer(peer(1), host, answer(statOfA()))).not.toThrow()
  })

  test.each<Partial<Stat>>([
    { version: 1 },
    { cversion: 1 },
    { pzxid: zxid('1:1') },
    { numChildren: 1 },
    { dataLength: 3 },
    { ctime: 6 },
  ])('finds a stat with %j', (fields) => {
    const invariant = new ResultStat(runWithA())

    expect(() => invariant.onAnswer(peer(1), host, answer(statOfA(fields)))).toThrow(/^D3:/)
  })

  test('finds the result of a create that has not created the znode', () => {
    const run = runWithA()
    run.apply(zxid('1:3'), create('/b', 2))
    const late = call(
      host,
      {
        type: 'reply',
        zxid: zxid('1:3'),
        result: { type: 'create', path: '/a', stat: statOfA() },
      },
      { request },
    )

    expect(() => new ResultStat(run).onAnswer(peer(1), host, late)).toThrow(/^D3:/)
  })

  test('checks each result of a transaction', () => {
    const run = new SyntheticRun()
    run.apply(zxid('1:1'), createSession)
    run.apply(zxid('1:2'), {
      ...header,
      type: 'transaction',
      txns: [create('/a'), create('/b', 2)],
    })
    const operation = { ...request, path: '/b' }
    const transact = (...stats: Stat[]) => {
      const results = stats.map((stat, index) => {
        return { type: 'create', path: index === 0 ? '/a' : '/b', stat } as const
      })
      return call(
        host,
        { type: 'reply', zxid: zxid('1:2'), result: { type: 'transaction', results } },
        { request: { type: 'transaction', operations: [request, operation] } },
      )
    }
    const tell = (...stats: Stat[]) =>
      new ResultStat(run).onAnswer(peer(1), host, transact(...stats))

    expect(() => tell(statOfA(), statOfA())).not.toThrow()
    expect(() => tell(statOfA(), statOfA({ version: 1 }))).toThrow(/^D3:/)
    expect(() => tell(statOfA())).toThrow(/^D3:/)
  })
})

describe('D5', () => {
  const host = sessionAt(1, session)
  const asked = (request: WriteRequest) => call(host, null, { request })
  const createB = asked(createRequest('/b'))
  const refusalOfB = { ...refusal, path: '/b' }

  test('accepts the correct result', () => {
    const invariant = new Outcomes(runWithA())

    expect(() => invariant.beforeTxn(create('/b', 2), zxid('1:3'), createB)).not.toThrow()
  })

  test.each<[string, Txn]>([
    ['a refusal of a valid request', refusalOfB],
    ['another path', create('/c', 2)],
    ['other data', { ...create('/b', 2), data: new Uint8Array(1) }],
    ['another owner', { ...create('/b', 2), ephemeralOwner: session }],
    [
      'more changes than requested',
      { ...header, type: 'transaction', txns: [create('/b', 2), create('/c', 3)] },
    ],
  ])('finds %s', (_name, txn) => {
    const invariant = new Outcomes(runWithA())

    expect(() => invariant.beforeTxn(txn, zxid('1:3'), createB)).toThrow(/^D5:/)
  })

  test('finds a refusal with a wrong code or a wrong operation', () => {
    const invariant = new Outcomes(runWithA())
    const operations = [
      { type: 'check', path: '/a', version: 0 },
      { type: 'check', path: '/b', version: 0 },
    ] as const
    const checks = asked({ type: 'transaction', operations })

    expect(() =>
      invariant.beforeTxn({ ...refusalOfB, operation: 1 }, zxid('1:3'), checks),
    ).not.toThrow()
    expect(() => invariant.beforeTxn(refusalOfB, zxid('1:3'), checks)).toThrow(/^D5:/)
    const wrong = { ...refusalOfB, operation: 1, code: 'BAD_VERSION' } as const
    expect(() => invariant.beforeTxn(wrong, zxid('1:3'), checks)).toThrow(/^D5:/)
  })
})

describe('Q1', () => {
  const host = sessionAt(1, session)

  test('ZOOKEEPER-1046: finds a number that is used again after its znode was deleted', () => {
    const run = new SyntheticRun()
    const invariant = new SequentialNames(run)
    const request = createRequest('/n-', { sequential: true })
    const give = (at: string, name: string, count: number): void => {
      const txn = create(name, count)
      invariant.beforeTxn(txn, zxid(at), call(host, null, { request }))
      invariant.afterTxn(txn, zxid(at), run.apply(zxid(at), txn))
    }
    give('1:1', '/n-0000000000', 1)
    run.apply(zxid('1:2'), { ...header, type: 'delete', path: '/n-0000000000' })

    expect(() => give('1:3', '/n-0000000000', 2)).toThrow(/^Q1:/)
  })
})

describe('R2', () => {
  test.each([
    ['twice', 1],
    ['with a gap', 3],
  ])('finds a request that is in the log %s', (_name, requestId) => {
    const invariant = new ExactlyOnce()
    invariant.beforeTxn(create('/a'), zxid('1:2'))

    const next = { ...create('/b', 2), requestId }
    expect(() => invariant.beforeTxn(next, zxid('1:3'))).toThrow(/^R2:/)
    expect(() => invariant.beforeTxn({ ...next, requestId: 2 }, zxid('1:3'))).not.toThrow()
  })
})

test('the codec of these tests returns the txns of a page', () => {
  const page = pageAt('1:1', undefined, [create('/a')])

  expect(new SyntheticRun().txnsOf(page)).toEqual([create('/a')])
})

describe('D4', () => {
  const operations: WriteRequest & { readonly type: 'transaction' } = {
    type: 'transaction',
    operations: [
      { type: 'check', path: '/a', version: 0 },
      { type: 'set', path: '/a', data: null, version: -1 },
      { type: 'delete', path: '/b', version: -1 },
    ],
  }
  const change = { path: '/a', type: 'set', zxid: zxid('1:3') } as never
  const other = { path: '/b', type: 'deleted', zxid: zxid('1:4') } as never
  const txn: Txn = { ...header, type: 'transaction', txns: [] }

  test('finds a transaction that makes only some of its changes, or makes them at two zxids', () => {
    const asked = call(sessionAt(1, session), null, { request: operations })
    for (const changes of [[change], [change, other]]) {
      const invariant = new Atomicity(new SyntheticRun())
      invariant.beforeTxn(txn, zxid('1:3'), asked)
      expect(() => invariant.afterTxn(txn, zxid('1:3'), changes)).toThrow(/^D4:/)
    }
  })

  test('finds a peer that stops in the middle of a page', () => {
    const page = pageAt('1:1', undefined, [create('/a'), create('/b')])
    const invariant = new Atomicity(new SyntheticRun().commit(page))
    const at = (lastApplied: string) =>
      step(peer(1), view(), view({ lastApplied: zxid(lastApplied) }))

    expect(() => invariant.onStep(at('1:2'))).not.toThrow()
    expect(() => invariant.onStep(at('1:1'))).toThrow(/^D4:/)
  })
})

describe('R3', () => {
  function restartWith(lastRequestId: number): void {
    const record = {
      id: session,
      timeoutMs: 1_000,
      password: new Uint8Array(16),
      host: 1,
      hostedSince: zxid('1:1'),
      lastRequestId,
    }
    const snapshot = new StoredSnapshot()
    const end = { last: zxid('1:3'), crc: 1 }
    const counts = { znodeCount: 0, sessionCount: 1 }
    snapshot.write([{ type: 'session', session: record }], {
      end,
      digest: '',
      ...counts,
      configuration: null,
    })
    const invariant = new ReplicatedNumbers(new SyntheticRun())
    for (const [requestId, at] of [
      [1, '1:2'],
      [2, '1:3'],
      [3, '1:4'],
    ] as const) {
      invariant.afterTxn({ ...create('/a'), requestId }, zxid(at))
    }
    invariant.onStart(peer(1, { snapshot }))
  }

  test('finds a snapshot whose last request number is not that of the log', () => {
    expect(() => restartWith(2)).not.toThrow()
    expect(() => restartWith(1)).toThrow(/^R3:/)
    expect(() => restartWith(3)).toThrow(/^R3:/)
  })
})
