import { describe, expect, test } from 'vitest'
import type { CoreView, Txn } from '@conclave/core/internal'
import type { SessionHistory } from '../../src/observed/history.ts'
import { EndedIsTold } from '../../src/invariants/sessions/s6-ended-is-told.ts'
import { zxid } from '../pages.ts'
import { createSession, session, unasked } from '../txns.ts'
import { peer, sessionAt, step, SyntheticRun, view } from './observed.ts'

const expiry: Txn = {
  ...unasked,
  ...{ type: 'close-session', closed: session, reason: 'expired', paths: [] },
}

describe('S6', () => {
  const steps = (history: SessionHistory): (() => void) => {
    const run = new SyntheticRun()
    run.apply(zxid('1:1'), createSession)
    run.apply(zxid('1:2'), expiry)
    run.history.open(history)
    const applied = (at: string): CoreView => view({ lastApplied: zxid(at) })
    return () => {
      const invariant = new EndedIsTold(run)
      invariant.onStep(step(peer(1), applied('1:1'), applied('1:2')))
      invariant.onStep(step(peer(1), applied('1:2'), applied('1:3')))
    }
  }

  test('finds a host that does not notify a session of its end', () => {
    expect(steps(sessionAt(1, session))).toThrow(/^S6:/)
  })

  test('accepts a session that was notified, or that has another host', () => {
    const notified = sessionAt(1, session)
    notified.ended = 'expired'
    expect(steps(notified)).not.toThrow()
    expect(steps(sessionAt(2, session))).not.toThrow()
  })
})
