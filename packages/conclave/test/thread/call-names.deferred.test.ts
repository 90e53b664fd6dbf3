/** Maps the ids that the same call has in the application's thread and in the peer's. */
import { describe, expect, test } from 'vitest'
import { CallNames } from '../../src/thread/worker-side/call-names.ts'

describe('CallNames', () => {
  test('a call is found by either id, even if other calls have ids in between', () => {
    const names = new CallNames()
    names.add(1, 10)
    names.add(2, 11)
    // The driver has given the id 12 to another call.
    names.add(3, 13)

    expect([1, 2, 3, 4].map((call) => names.hereOf(call))).toEqual([10, 11, 13, undefined])
    expect([10, 12, 13].map((call) => names.take(call))).toEqual([1, undefined, 3])
  })

  test('ids are forgotten once all calls near them are answered, in any order', () => {
    const names = new CallNames()
    for (let call = 1; call <= 100; call += 1) names.add(call, call + 1_000 * Math.ceil(call / 10))
    for (let call = 100; call > 10; call -= 1) names.take(call + 1_000 * Math.ceil(call / 10))

    expect(names.hereOf(11)).toBeUndefined()
    expect(names.hereOf(10)).toBe(1_010)
    names.add(101, 99_999)
    expect(names.take(99_999)).toBe(101)
  })
})
