/** A reading that takes at most a tenth of the time. */
import { expect, test } from 'vitest'
import { PacedReading } from '../src/admin/paced-reading.ts'
import { ManualClock } from './manual-clock.ts'

/** Each reading takes 2 s, and returns its number. The third fails. */
function slowReading(clock: ManualClock): PacedReading<number> {
  let count = 0
  return new PacedReading(clock, () => {
    const number = (count += 1)
    return new Promise((resolve, reject) => {
      clock.after(2_000, () => (number === 3 ? reject(new Error('no quorum')) : resolve(number)))
    })
  })
}

/** Asks, and then lets time pass. */
function ask(reading: PacedReading<number>, clock: ManualClock, waitMs: number): Promise<unknown> {
  const asked = reading.within(waitMs)
  clock.advance(Math.min(waitMs, 2_000))
  return asked
}

test('a slow reading continues for later callers, and is kept for nine times its duration', async () => {
  const clock = new ManualClock()
  const reading = slowReading(clock)

  expect(await ask(reading, clock, 1_000)).toBeUndefined()
  clock.advance(1_000)
  expect(await reading.within(1_000)).toBe(1)
  clock.advance(17_999)
  expect(await reading.within(1_000)).toBe(1)
  expect(clock.timerCount).toBe(0)
  clock.advance(1)

  expect(await ask(reading, clock, 1_000)).toBe(1)
  clock.advance(1_000)
  expect(await reading.within(1_000)).toBe(2)
})

test('after a reading has failed, the result before it is not shown as current', async () => {
  const clock = new ManualClock()
  const reading = slowReading(clock)
  for (const number of [1, 2]) {
    expect(await ask(reading, clock, 5_000)).toBe(number)
    clock.advance(18_000)
  }

  await expect(ask(reading, clock, 5_000)).rejects.toThrow('no quorum')

  expect(await ask(reading, clock, 1_000)).toBeUndefined()
})
