import { expect, test } from 'vitest'
import type { Delta } from '../../src/limiter/counting/messages.ts'
import { EarlyRefunds } from '../../src/limiter/early-refunds.ts'

const refund = (name: string, returned: number): Delta => [name, 5, 60_000, returned, [], false]

test('refunds and resets beyond the limit apply at once, and are not kept', () => {
  const early = new EarlyRefunds(2)
  const all = [refund('a', 1), refund('b', Infinity), refund('c', 1), refund('d', Infinity)]

  expect(all.map((one) => early.defer(one, 0)[3])).toEqual([0, Infinity, 1, Infinity])
  expect(early.deferred).toEqual([[refund('a', 1), 0]])
  expect(all.map((one) => early.isOutdated(one))).toEqual([false, true, false, false])
})
