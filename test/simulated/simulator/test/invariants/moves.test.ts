import { describe, expect, test } from 'vitest'
import type { Txn } from '@conclave/core/internal'
import { SessionHistory, type SessionCall } from '../../src/observed/history.ts'
import { OneHost } from '../../src/invariants/sessions/s7-one-host.ts'
import { zxid } from '../pages.ts'
import { createSession, refusal, session as id, unasked } from '../txns.ts'
import { call, sessionAt, SyntheticRun } from './observed.ts'

const host = sessionAt(1, id)

describe('S7', () => {
  const move = { ...unasked, type: 'move-session' } as const
  const moved: Txn = { ...move, moved: id, host: 2 }
  const asked: SessionCall = {
    id: 1,
    peer: 2,
    timeoutMs: 1_000,
    password: new Uint8Array(16).join(),
    moves: { session: id, replaces: zxid('1:1') },
    answer: null,
  }

  /** Returns a run with a session that peer 2 has requested. With `isMoved`, it has moved there. */
  function runWith(isMoved: boolean): SyntheticRun {
    const run = new SyntheticRun()
    run.apply(zxid('1:1'), createSession)
    run.history.open(sessionAt(1, id))
    run.history.sessionCalls.push(asked)
    if (isMoved) run.apply(zxid('1:2'), moved)
    return run
  }

  test('a session moves only to a peer that requested it from its present host', () => {
    const invariant = new OneHost(runWith(false))
    expect(() => invariant.beforeTxn(moved, zxid('1:2'), undefined)).not.toThrow()
    const other: Txn = { ...move, moved: id, host: 3 }
    expect(() => invariant.beforeTxn(other, zxid('1:2'), undefined)).toThrow(/^S7:/)

    const late = new OneHost(runWith(true))
    expect(() => late.beforeTxn(moved, zxid('1:3'), undefined)).toThrow(/^S7:/)
  })

  test('finds a write of the former host after the move', () => {
    const former = call(host, null)
    const before = new OneHost(runWith(false))
    expect(() => before.beforeTxn(refusal, zxid('1:2'), former)).not.toThrow()

    const run = runWith(true)
    const after = new OneHost(run)
    expect(() => after.beforeTxn(refusal, zxid('1:3'), former)).toThrow(/^S7:/)
    const next = new SessionHistory(id, 2, 1_000, zxid('1:2'))
    run.history.open(next)
    expect(() => after.beforeTxn(refusal, zxid('1:3'), former)).toThrow(/^S7:/)
    expect(() => after.beforeTxn(refusal, zxid('1:3'), call(next, null))).not.toThrow()
  })

  test('finds a session with two hosts at the end', () => {
    const run = runWith(true)
    expect(() => new OneHost(run).atEnd()).toThrow(/^S7:/)
    run.history.placesOf(id)[0]!.ended = 'moved'
    expect(() => new OneHost(run).atEnd()).not.toThrow()
  })
})
