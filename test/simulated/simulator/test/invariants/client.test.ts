import { describe, expect, test } from 'vitest'
import type { Event, Page, SessionId, Stat, Txn } from '@conclave/core/internal'
import type { Answer, SessionCall } from '../../src/observed/history.ts'
import { EphemeralOwners } from '../../src/invariants/sessions/s2-ephemerals.ts'
import { Expiry } from '../../src/invariants/sessions/s4-expiry.ts'
import { LinearizableWrites } from '../../src/invariants/calls/c2-linearizable-writes.ts'
import { LocalDeadline } from '../../src/invariants/sessions/s8-local-deadline.ts'
import { MonotonicReads } from '../../src/invariants/calls/c4-monotonic-reads.ts'
import { NoPhantom } from '../../src/invariants/calls/c10-no-phantom.ts'
import { ReadCorrectness } from '../../src/invariants/calls/c3-read-correctness.ts'
import { ReadYourWrites } from '../../src/invariants/calls/c6-read-your-writes.ts'
import { SessionEnd } from '../../src/invariants/sessions/s3-session-end.ts'
import { SessionFifo } from '../../src/invariants/calls/c5-session-fifo.ts'
import { SessionIds } from '../../src/invariants/sessions/s1-session-ids.ts'
import { SyncReachesAll } from '../../src/invariants/calls/c7-sync.ts'
import { WriteAccounting } from '../../src/invariants/calls/c1-write-accounting.ts'
import type { Reading } from '../../src/observed/observation.ts'
import { pageAt, zxid } from '../pages.ts'
import { create, createSession, header, refusal, session as id } from '../txns.ts'
import {
  asRecords,
  call,
  leading,
  peer,
  sessionAt,
  step,
  SyntheticRun,
  tick,
  view,
} from './observed.ts'

function reply(at: string): Answer {
  return { type: 'reply', zxid: zxid(at), result: { type: 'delete' } }
}

function closing(reason: 'closed' | 'expired', paths: readonly string[] = []): Txn {
  return { ...header, type: 'close-session', closed: id, reason, paths }
}

const host = sessionAt(1, id)

describe('C1', () => {
  /** Returns the invariant after these txns. */
  function accountingOf(...txns: readonly Txn[]): WriteAccounting {
    const invariant = new WriteAccounting(new SyntheticRun())
    for (const txn of txns) invariant.beforeTxn(txn, zxid('1:5'), undefined)
    return invariant
  }

  test.each([
    ['a reply to a write that has no txn', accountingOf(), call(host, reply('1:5'))],
    ['a reply at another zxid', accountingOf(), call(host, reply('1:5'), { zxid: zxid('1:4') })],
    [
      'a reply to a write that was refused',
      accountingOf(refusal),
      call(host, reply('1:5'), { zxid: zxid('1:5') }),
    ],
    [
      'a refusal of a write that was done',
      accountingOf(),
      call(host, { type: 'refused', zxid: zxid('1:5'), refusal }, { zxid: zxid('1:5') }),
    ],
    [
      'a refusal for another reason than its txn has',
      accountingOf(refusal),
      call(
        host,
        { type: 'refused', zxid: zxid('1:5'), refusal: { ...refusal, code: 'NOT_EMPTY' } },
        { zxid: zxid('1:5') },
      ),
    ],
    [
      'a refusal of another operation than its txn has',
      accountingOf(refusal),
      call(
        host,
        { type: 'refused', zxid: zxid('1:5'), refusal: { ...refusal, operation: 3 } },
        { zxid: zxid('1:5') },
      ),
    ],
    [
      'the result of another kind of write',
      accountingOf(),
      call(
        host,
        { type: 'reply', zxid: zxid('1:5'), result: { type: 'close-session' } },
        { zxid: zxid('1:5') },
      ),
    ],
    [
      'a definite failure of a write that has a txn',
      accountingOf(),
      call(host, { type: 'failed', code: 'BUSY', outcome: 'not-applied' }, { zxid: zxid('1:5') }),
    ],
  ])('finds %s', (_name, invariant, answered) => {
    expect(() => invariant.onAnswer(peer(1), host, answered)).toThrow(/^C1:/)
  })

  test('finds a second answer', () => {
    const invariant = accountingOf()
    const answered = call(host, reply('1:5'), { zxid: zxid('1:5') })
    invariant.onAnswer(peer(1), host, answered)

    expect(() => invariant.onAnswer(peer(1), host, answered)).toThrow(/^C1:/)
  })

  test('a write with an unknown outcome may have a txn, or none', () => {
    const invariant = accountingOf()
    const unknown: Answer = { type: 'failed', code: 'RESULT_LOST', outcome: 'unknown' }

    expect(() => invariant.onAnswer(peer(1), host, call(host, unknown))).not.toThrow()
    const done = call(host, unknown, { zxid: zxid('1:5') })
    expect(() => invariant.onAnswer(peer(1), host, done)).not.toThrow()
  })

  test('finds a write that no application requested', () => {
    const run = new SyntheticRun()
    run.history.open(sessionAt(1, id))

    expect(() => new WriteAccounting(run).beforeTxn(refusal, zxid('1:5'), undefined)).toThrow(
      /^C1:/,
    )
  })

  test('finds a session of a failed request, and two sessions of one request', () => {
    const run = new SyntheticRun()
    run.apply(zxid('1:1'), createSession)
    const asked: SessionCall = {
      id: 1,
      peer: 1,
      timeoutMs: 1_000,
      password: new Uint8Array(16).join(),
      moves: null,
      answer: { outcome: 'not-applied' },
    }
    run.history.sessionCalls.push(asked)
    expect(() => new WriteAccounting(run).atEnd()).toThrow(/^C1:/)

    asked.answer = { outcome: 'unknown' }
    expect(() => new WriteAccounting(run).atEnd()).not.toThrow()
    run.apply(zxid('1:2'), createSession)
    expect(() => new WriteAccounting(run).atEnd()).toThrow(/^C1:/)
  })
})

describe('C2', () => {
  test('finds a write whose zxid is before what was committed at its call', () => {
    const late = call(host, reply('1:5'), { floor: zxid('1:5') })
    const right = call(host, reply('1:6'), { floor: zxid('1:5') })

    expect(() => new LinearizableWrites().onAnswer(peer(1), host, right)).not.toThrow()
    expect(() => new LinearizableWrites().onAnswer(peer(1), host, late)).toThrow(/^C2:/)
  })
})

describe('C3', () => {
  const at = zxid('1:2')
  const times = { czxid: at, mzxid: at, pzxid: at, ctime: 5, mtime: 5 }
  const counts = { version: 0, cversion: 0, aversion: 0, dataLength: 1, numChildren: 0 }
  const stat: Stat = { ...times, ...counts, ephemeralOwner: 0 as SessionId }
  const data = Uint8Array.of(7)
  const right: Reading = { path: '/a', zxid: at, found: { data, stat }, children: [] }

  function read(reading: Reading): void {
    const run = new SyntheticRun()
    run.apply(at, create('/a', 1, { data }))
    run.apply(zxid('1:3'), { ...header, type: 'set', path: '/a', data: null, version: 1 })
    new ReadCorrectness(run).onRead(peer(1), host, reading)
  }

  test('accepts the state at the zxid of the read, even if it has changed since', () => {
    expect(() => read(right)).not.toThrow()
  })

  test.each<[string, Partial<Reading>]>([
    ['data of another zxid', { found: { data: null, stat } }],
    ['a stat of another zxid', { found: { data, stat: { ...stat, version: 1 } } }],
    ['no znode', { found: null }],
    ['a znode before its creation', { zxid: zxid('1:1') }],
    ['a child that does not exist', { children: ['b'] }],
  ])('finds %s', (_name, fields) => {
    expect(() => read({ ...right, ...fields })).toThrow(/^C3:/)
  })
})

describe('C4', () => {
  const reading = (at: string): Reading => ({
    path: '/',
    zxid: zxid(at),
    found: null,
    children: [],
  })

  test('finds a read that is older than an earlier read or answer', () => {
    const invariant = new MonotonicReads()
    invariant.onRead(peer(1), host, reading('1:5'))
    expect(() => invariant.onRead(peer(1), host, reading('1:4'))).toThrow(/^C4:/)

    invariant.onAnswer(peer(1), host, call(host, reply('1:9')))
    expect(() => invariant.onRead(peer(1), host, reading('1:8'))).toThrow(/^C4:/)
    expect(() => invariant.onRead(peer(1), sessionAt(1, 8), reading('1:1'))).not.toThrow()
  })
})

describe('C5', () => {
  test('finds an answer that comes after a later one', () => {
    const invariant = new SessionFifo()
    const [earlier, later] = [call(host, reply('1:5')), call(host, reply('1:6'))]
    invariant.onAnswer(peer(1), host, later)

    expect(() => invariant.onAnswer(peer(1), host, earlier)).toThrow(/^C5:/)
  })
})

describe('C6', () => {
  test('finds an answer to a write that the peer has not applied', () => {
    const invariant = new ReadYourWrites()
    invariant.onStep(step(peer(1), view(), view({ lastApplied: zxid('1:4') })))

    expect(() => invariant.onAnswer(peer(1), host, call(host, reply('1:4')))).not.toThrow()
    expect(() => invariant.onAnswer(peer(1), host, call(host, reply('1:5')))).toThrow(/^C6:/)
  })
})

describe('C7', () => {
  test('finds a sync that returns less than was committed at its call', () => {
    const synced: Answer = { type: 'synced', zxid: zxid('1:4') }
    const invariant = new SyncReachesAll()
    const asked = (floor: string) => call(host, synced, { request: null, floor: zxid(floor) })

    expect(() => invariant.onAnswer(peer(1), host, asked('1:4'))).not.toThrow()
    expect(() => invariant.onAnswer(peer(1), host, asked('1:5'))).toThrow(/^C7:/)
  })
})

describe('S1', () => {
  test('finds a session that is opened twice', () => {
    const invariant = new SessionIds()
    const opened = { answer: { session: id } } as SessionCall
    invariant.onSessionAnswer(peer(1), opened)

    expect(() => invariant.onSessionAnswer(peer(2), opened)).toThrow(/^S1:/)
  })
})

describe('S2', () => {
  test('ZOOKEEPER-2355: finds an ephemeral that remains after its session', () => {
    const run = new SyntheticRun()
    run.apply(zxid('1:1'), createSession)
    run.apply(zxid('1:2'), create('/e', 1, { ephemeralOwner: id }))

    expect(() => new EphemeralOwners(run).afterTxn(closing('closed'), zxid('1:3'), [])).toThrow(
      /^S2:/,
    )
  })

  test('finds an ephemeral that is created for a session that is not live', () => {
    const znode = { owner: 99 } as never
    const created = { type: 'created', path: '/e', zxid: zxid('1:2'), znode } as const

    const invariant = new EphemeralOwners(new SyntheticRun())
    expect(() => invariant.afterTxn(refusal, zxid('1:2'), [created])).toThrow(/^S2:/)
  })
})

describe('S3', () => {
  test('finds a change by a session that has ended', () => {
    const run = new SyntheticRun()
    run.apply(zxid('1:1'), createSession)
    run.apply(zxid('1:2'), closing('closed'))
    const set: Txn = { ...header, type: 'set', path: '/', data: null, version: 1 }

    expect(() => new SessionEnd(run).beforeTxn(set, zxid('1:3'))).toThrow(/^S3:/)
    expect(() => new SessionEnd(run).beforeTxn(refusal, zxid('1:3'))).not.toThrow()
  })
})

describe('S4', () => {
  const expiry: Page = pageAt('2:1', undefined, [closing('expired')])

  /** Expires the session at `nowMs`. Its last heartbeat was at `heardMs`. */
  function expire(heardMs: number, nowMs: number, establishedMs = 0): void {
    const run = new SyntheticRun()
    run.apply(zxid('1:1'), createSession)
    const leader = peer(1)
    const invariant = new Expiry(run)
    invariant.onStart(leader)
    invariant.onStep(step(leader, view(), leading(2), [tick(establishedMs)]))
    const proofs = { number: 1, sessions: [[id, 0]] as const }
    const pong: Event = {
      type: 'message-received',
      from: 2,
      message: { type: 'pong', epoch: 2, round: 1, proofs, progress: 0 },
    }
    invariant.onStep(step(leader, leading(2), leading(2), [tick(heardMs), pong]))
    leader.nowMs = nowMs
    invariant.onAppend(leader, asRecords(expiry))
  }

  test('a session without a heartbeat for its timeout may expire', () => {
    expect(() => expire(500, 1_500)).not.toThrow()
  })

  test('finds the expiry of a session with a recent heartbeat', () => {
    expect(() => expire(500, 1_400)).toThrow(/^S4:/)
  })

  test('finds an expiry before the leader has led for the timeout', () => {
    expect(() => expire(0, 1_600, 1_000)).toThrow(/^S4:/)
  })

  test('finds the expiry of a new session, committed or not', () => {
    const leader = peer(1, { nowMs: 5_500 })
    const invariant = new Expiry(new SyntheticRun())
    invariant.onStart(leader)
    invariant.onStep(step(leader, view(), leading(2), [tick(0)]))
    invariant.onStep(step(leader, leading(2), leading(2), [tick(5_000)]))
    const created = pageAt('2:1', undefined, [createSession])
    const closed = { ...closing('expired'), closed: zxid('2:1') as number as SessionId }
    invariant.onAppend(leader, asRecords(created))

    const ended = asRecords(pageAt('2:2', created, [closed]))
    expect(() => invariant.onAppend(leader, ended)).toThrow(/^S4:/)
    leader.nowMs = 6_000
    expect(() => invariant.onAppend(leader, ended)).not.toThrow()
  })
})

describe('S8', () => {
  const expiry = pageAt('2:1', undefined, [closing('expired')])

  test('finds the expiry of a session that its host still considers alive', () => {
    const run = new SyntheticRun()
    run.history.open(sessionAt(1, id))
    const hostPeer = peer(1, { nowMs: 100, sessionDeadlineMs: () => 90 })
    run.add(hostPeer)
    const invariant = new LocalDeadline(run)
    expect(() => invariant.onCommitted(peer(2), expiry)).not.toThrow()

    hostPeer.sessionDeadlineMs = () => 110
    expect(() => invariant.onCommitted(peer(2), expiry)).toThrow(/^S8:/)
  })
})

describe('C10', () => {
  const data = Uint8Array.of(7)
  const stat = { version: 0 } as Stat
  const reading: Reading = { path: '/a', zxid: zxid('1:2'), found: { data, stat }, children: [] }

  function readAfter(...writes: readonly (Answer | null)[]): void {
    const run = new SyntheticRun()
    const session = sessionAt(1, id)
    const request = { type: 'set', path: '/a', data, version: -1 } as const
    for (const answer of writes) session.calls.push(call(session, answer, { request }))
    run.history.open(session)
    new NoPhantom(run).onRead(peer(1), session, reading)
  }

  test('finds a value that nobody wrote, or whose write definitely failed', () => {
    expect(() => readAfter()).toThrow(/^C10:/)
    expect(() => readAfter({ type: 'failed', code: 'BUSY', outcome: 'not-applied' })).toThrow(
      /^C10:/,
    )
  })

  test('a value may be read if its write is open or has an unknown outcome', () => {
    expect(() => readAfter(null)).not.toThrow()
    expect(() => readAfter({ type: 'failed', code: 'ABORTED', outcome: 'unknown' })).not.toThrow()
  })
})
