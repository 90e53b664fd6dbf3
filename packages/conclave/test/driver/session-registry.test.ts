import { makeZxid, type SessionId } from '@conclave/core/internal'
import { describe, expect, test } from 'vitest'
import { SessionRegistry } from '../../src/peer/driver/session-registry.ts'
import { ScriptedHost } from '../local/scripted-host.ts'

const idOf = (number: number): SessionId => makeZxid(1, number) as number as SessionId

/** A host with a deadline for each session, which counts how often deadlines are read. */
class CountingHost extends ScriptedHost {
  readonly deadlines = new Map<SessionId, number>()
  asked = 0

  override deadlineMs(session?: SessionId): number {
    this.asked += 1
    return this.deadlines.get(session!) ?? Infinity
  }
}

function hostOf(deadlines: readonly number[]): { host: CountingHost; sessions: SessionRegistry } {
  const host = new CountingHost()
  const sessions = new SessionRegistry(host)
  for (const [index, deadlineMs] of deadlines.entries()) {
    host.deadlines.set(idOf(index + 1), host.clock.nowMs() + deadlineMs)
    const opened = { call: index, session: idOf(index + 1), timeoutMs: 10_000 }
    sessions.onOpened({ type: 'open-session', ...opened })
  }
  host.asked = 0
  return { host, sessions }
}

test('W8: a session is forgotten at its end, even if a late call fails after that in the same step', () => {
  const { sessions } = hostOf([5_000])
  sessions.deliver(idOf(1), [
    { type: 'ended', reason: 'expired' },
    { type: 'failed', call: 9, code: 'SESSION_EXPIRED', outcome: 'not-applied', detail: '' },
  ])

  expect(sessions.all()).toEqual([])
})

describe('the deadlines of many sessions', () => {
  test('are checked only when one can have passed', () => {
    const { host, sessions } = hostOf(Array.from({ length: 1_000 }, (_, index) => 5_000 + index))
    for (let step = 0; step < 1_000; step += 1) sessions.onTime()
    expect(host.asked).toBe(0)

    host.clock.advance(5_000)
    sessions.onTime()
    expect(host.asked).toBeGreaterThanOrEqual(1_000)
  })

  test('S8: a session is suspended after its own deadline, and connected again once that is extended', () => {
    const { host, sessions } = hostOf([1_000, 2_000])
    const states: string[] = []
    for (const session of sessions.all()) {
      session.life.events.on('state', (state) => states.push(`${session.id}: ${state}`))
    }
    const [first, second] = sessions.all().map(({ id }) => id)
    const look = (): string[] => {
      sessions.onTime()
      return states.splice(0)
    }

    host.clock.advance(999)
    expect(look()).toEqual([])
    host.clock.advance(1)
    expect(look()).toEqual([`${first}: suspended`])
    host.deadlines.set(idOf(1), host.clock.nowMs() + 5_000)
    expect(look()).toEqual([`${first}: connected`])
    host.clock.advance(1_000)
    expect(look()).toEqual([`${second}: suspended`])
    host.clock.advance(4_000)
    expect(look()).toEqual([`${first}: suspended`])
  })

  test('S8: onTimeMoved notices a deadline that became earlier', () => {
    const { host, sessions } = hostOf([5_000])
    const [session] = sessions.all()
    sessions.onTime()
    host.deadlines.set(idOf(1), host.clock.nowMs() - 1)
    const states: string[] = []
    session!.life.events.on('state', (state) => states.push(state))
    sessions.onTimeMoved()

    expect(states).toEqual(['suspended'])
  })

  test('are no longer checked after the sessions have ended', () => {
    const { host, sessions } = hostOf([1_000, 1_000])
    host.clock.advance(1_000)
    sessions.onTime()
    for (const number of [1, 2])
      sessions.deliver(idOf(number), [{ type: 'ended', reason: 'expired' }])
    host.asked = 0
    sessions.onTime()
    sessions.onTimeMoved()

    expect(host.asked).toBe(0)
  })
})
