/** Unanswered writes of hosted sessions, without a leader. */
import { describe, expect, test } from 'vitest'
import { defaultLimits, type SessionId, type Zxid } from '../../src/internal.ts'
import { StepOutput } from '../../src/step/step-output.ts'
import { ForwardedWrites } from '../../src/host/forwarded-writes.ts'
import { create } from '../leader/requests.ts'

describe('forwarded writes', () => {
  test('cancelled writes leave memory while there is no leader', () => {
    const hosted = new ForwardedWrites(defaultLimits, new StepOutput())
    const session = hosted.open(1 as SessionId, 10_000, 1 as Zxid)
    hosted.receive(session, 0, create('/kept'))

    for (let call = 1; call <= 1_000; call += 1) {
      hosted.receive(session, call, create('/a'))
      hosted.abandon(call)
      expect(hosted.waitingCount).toBeLessThanOrEqual(4)
    }

    expect(session.unansweredCount).toBe(1)
    expect(hosted.forward()).toMatchObject([{ requestId: 1, request: { path: '/kept' } }])
    expect(hosted.waitingCount).toBe(0)
  })

  test('C5: an answer out of order is an error', () => {
    const hosted = new ForwardedWrites(defaultLimits, new StepOutput())
    const session = hosted.open(1 as SessionId, 10_000, 1 as Zxid)
    hosted.receive(session, 1, create('/a'))
    hosted.receive(session, 2, create('/b'))
    hosted.forward()

    expect(() => hosted.answer(session, 2, 5 as Zxid, { type: 'delete' })).toThrow(/^C5/)
  })

  test('end drops the waiting writes of its session only', () => {
    const hosted = new ForwardedWrites(defaultLimits, new StepOutput())
    const session = hosted.open(1 as SessionId, 10_000, 1 as Zxid)
    const other = hosted.open(2 as SessionId, 10_000, 2 as Zxid)
    for (let call = 0; call < 10; call += 1) {
      hosted.receive(call % 2 === 0 ? session : other, call, create(`/${String(call)}`))
    }

    hosted.end(session, 'SESSION_EXPIRED', 'not-applied', 'gone')

    expect(hosted.get(session.id)).toBeUndefined()
    expect(hosted.abandon(0)).toBe(false)
    const ids = hosted.forward().map(({ session: of, requestId }) => [of, requestId])
    expect(ids).toEqual([1, 2, 3, 4, 5].map((id) => [2, id]))
  })

  test('end fails the open calls of its session in order', () => {
    const output = new StepOutput()
    const hosted = new ForwardedWrites({ ...defaultLimits, maxForwardedBytes: 200 }, output)
    const session = hosted.open(1 as SessionId, 10_000, 1 as Zxid)
    const other = hosted.open(2 as SessionId, 10_000, 2 as Zxid)
    for (let call = 0; call < 20; call += 1) {
      hosted.receive(call % 2 === 0 ? session : other, call, create('/a'))
    }
    const forwarded = hosted.forward().length
    for (const call of [8, 18, 12]) hosted.abandon(call)
    output.take()

    hosted.end(session, 'SESSION_EXPIRED', 'unknown', 'gone')

    expect(forwarded).toBeLessThan(8)
    const [failed] = output.take()
    const calls =
      failed?.type === 'deliver' ? failed.items.map((item) => 'call' in item && item.call) : []
    expect(calls).toEqual([0, 2, 4, 6, 10, 14, 16])
    expect(other.unansweredCount).toBe(10)
  })
})
