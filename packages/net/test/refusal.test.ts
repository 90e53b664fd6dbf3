import { describe, expect, test } from 'vitest'
import { describeRefusal, refusalCodeOf, refusalCodes, type RefusalCode } from '../src/refusal.ts'
import { Notices } from '../src/tcp/notices.ts'
import type { LinkRefusal, TransportListener } from '../src/transport.ts'
import { FakeClock } from './fake-clock.ts'

const codes = Object.keys(refusalCodes) as RefusalCode[]

function refusal(code: RefusalCode, peer = 2): LinkRefusal {
  return { code, by: 'us', peer, address: 'h:1', reason: 'because' }
}

describe('refusals in words', () => {
  test.each(codes)('%s names the problem, the address and the fix, on both sides', (code) => {
    for (const by of ['us', 'them'] as const) {
      const facts = { code, by, ownId: 3, peer: 2, ourVersions: { min: 1, max: 1 } } as const
      const words = describeRefusal({ ...facts, theirVersions: null }, '10.0.0.2:7000')

      expect(words).toMatch(/^(the address of )?peer 2 \(10\.0\.0\.2:7000\) [^;]+; [^;]+$/)
    }
  })

  test('a stranger is named by its address only', () => {
    const facts = { code: 'NOT_A_PEER', by: 'us', ownId: 3, peer: 0 } as const
    const versions = { ourVersions: { min: 1, max: 1 }, theirVersions: null }

    expect(describeRefusal({ ...facts, ...versions }, '[::1]:9')).toMatch(
      /^\[::1\]:9 does not speak/,
    )
  })

  test('a wrong address is explained on both sides', () => {
    const facts = { code: 'WRONG_PEER', by: 'us', ownId: 3, peer: 2 } as const
    const versions = { ourVersions: { min: 1, max: 1 }, theirVersions: null }

    expect(describeRefusal({ ...facts, ...versions, answeredBy: 1 }, 'h:1')).toMatch(
      /the address of peer 2 \(h:1\) is answered by peer 1; correct the addresses/,
    )
    expect(describeRefusal({ ...facts, ...versions, takenFor: 1 }, 'h:1')).toMatch(
      /peer 2 \(h:1\) takes us for peer 1; correct the addresses/,
    )
  })

  test('each number has one code, and unknown numbers are UNKNOWN_REASON', () => {
    expect(codes.map((code) => refusalCodeOf(refusalCodes[code]))).toEqual(codes)
    expect(refusalCodeOf(0)).toBe('UNKNOWN_REASON')
    expect(refusalCodeOf(200)).toBe('UNKNOWN_REASON')
  })
})

test('the same refusal is reported once a minute or after forgetRefusals, and another peer or code at once', () => {
  const clock = new FakeClock()
  const reported: LinkRefusal[] = []
  const listener: Partial<TransportListener> = { onRefused: (one) => void reported.push(one) }
  const notices = new Notices(listener as TransportListener, clock, (task) => task())
  const isReported = (one: LinkRefusal): boolean => {
    notices.addRefusal(one)
    return reported.pop() === one
  }

  expect(isReported(refusal('STRANGER'))).toBe(true)
  clock.advance(59_999)
  expect(isReported(refusal('STRANGER'))).toBe(false)
  expect(isReported(refusal('STRANGER', 3))).toBe(true)
  expect(isReported(refusal('WRONG_SECRET'))).toBe(true)
  clock.advance(1)
  expect(isReported(refusal('STRANGER'))).toBe(true)
  notices.forgetRefusals()
  expect(isReported(refusal('STRANGER'))).toBe(true)
})
