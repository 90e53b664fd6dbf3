/** The sessions of an application, as the thread of its peer sees them. */
import {
  defaultLimits,
  makeZxid,
  Replica,
  type Delivery,
  type SessionId,
  type WatchEvent,
} from '@conclave/core/internal'
import { beforeEach, describe, expect, test } from 'vitest'
import type { Driver } from '../../src/peer/driver/driver.ts'
import { ApplicationSessions } from '../../src/thread/worker-side/application-sessions.ts'
import { SharedPeerState, SharedSessionState } from '../../src/thread/messages/shared-state.ts'
import type { ToApplication } from '../../src/thread/messages/messages.ts'
import { MessageBatcher } from '../../src/thread/messages/message-batcher.ts'

const id = makeZxid(1, 1) as number as SessionId
const zxid = makeZxid(1, 2)

/** With a `maxWatchBytes` of 1, a second one does not fit while the application is blocked. */
const event: WatchEvent = { type: 'deleted', path: '/a', zxid, data: null, stat: null }
const change: Delivery = { type: 'watch-event', watch: 7, event }
const gap: Delivery = { type: 'watch-gap', watch: 7, reason: 'overflow' }

describe('ApplicationSessions', () => {
  let sent: ToApplication[]
  let deadlineMs: number
  let sessions: ApplicationSessions
  let sharedState: SharedSessionState

  /** Returns what the session has received, in order. */
  const itemsSent = (): readonly Delivery[] =>
    sent.flatMap((one) => (one.type === 'deliver' ? one.items : []))

  beforeEach(() => {
    sent = []
    deadlineMs = 9_000
    const batcher = new MessageBatcher<ToApplication>(
      (messages) => sent.push(...messages),
      (flush) => flush(),
    )
    sessions = new ApplicationSessions(new SharedPeerState(), batcher, { keepsStalled: false })
    let lastCall = 0
    const driver = {
      limits: { ...defaultLimits, maxWatchBytes: 1 },
      nextCall: () => (lastCall += 1),
      submit: () => undefined,
      deadlineMs: () => deadlineMs,
      replica: Replica.empty(),
    }
    sessions.start(driver as unknown as Driver)
    const password = new Uint8Array(16)
    sessions.submit({ type: 'session-requested', call: 1, timeoutMs: 10_000, password })
    sessions.onOpened({ type: 'open-session', call: 1, session: id, timeoutMs: 10_000 })
    const opened = sent.find((one) => one.type === 'session-opened')
    sharedState = new SharedSessionState(opened?.sharedState)
    sessions.onTime(1_000, 500_000)
  })

  test('S8: after the machine was asleep, the deadline has passed before the next step', () => {
    expect(sharedState.deadlineMs).toBe(9_000)

    // The monotonic clock stood still for a minute, which the driver subtracts.
    deadlineMs -= 60_000
    sessions.onTime(1_001, 560_001)

    expect(sharedState.deadlineMs).toBe(-51_000)
    expect(sharedState.lapseCount).toBe(1)
  })

  test('W4: a gap for dropped changes is sent before any answer that could show them', () => {
    sessions.deliver(id, [change])
    sessions.onTime(1_001, 500_001)
    sessions.deliver(id, [change, change])
    expect(itemsSent()).toEqual([change])

    sessions.submit({ type: 'sync-requested', session: id, call: 2 })
    const answer = { type: 'synced', call: 2, zxid } as const
    sessions.deliver(id, [change, answer])
    expect(itemsSent()).toEqual([change, gap, answer])

    sessions.deliver(id, [change])
    sessions.tellAllGaps()
    sessions.tellAllGaps()
    expect(itemsSent()).toEqual([change, gap, answer, gap])
  })

  test('W7: a gap for dropped changes is sent before the end of the session', () => {
    sessions.deliver(id, [change])
    sessions.onTime(1_001, 500_001)
    const ended = { type: 'ended', reason: 'expired' } as const

    sessions.deliver(id, [change, ended])

    expect(itemsSent()).toEqual([change, gap, ended])
  })
})
