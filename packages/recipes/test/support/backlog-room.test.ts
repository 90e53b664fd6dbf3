import { expect, test } from 'vitest'
import { BacklogRoom } from '../../src/support/calls/backlog-room.ts'

const mib = 2 ** 20
const fullContainer = () => () => ({ limitBytes: 256 * mib, usedBytes: 255 * mib })

test('a backlog may take half of what is free beyond 64 MiB, and is measured once for each MiB', () => {
  let [bytes, readCount] = [0, 0]
  const room = new BacklogRoom(() => () => {
    readCount += 1
    return { limitBytes: 256 * mib, usedBytes: 128 * mib + bytes }
  })
  room.wasMemoryFull = true
  while (bytes <= room.measure(bytes)) bytes += 1_024

  expect(Math.round(bytes / mib)).toBe(32)
  expect(readCount).toBe(25)
})

test('a small backlog has room in a full container, and any backlog without a container', () => {
  const [full, unlimited] = [new BacklogRoom(fullContainer), new BacklogRoom(() => undefined)]
  full.wasMemoryFull = unlimited.wasMemoryFull = true

  expect([9, 8].map((size) => full.measure(size * mib))).toEqual([8 * mib, Infinity])
  expect(unlimited.measure(60 * mib)).toBe(Infinity)
})

test('an application that fills its own memory keeps the backlog of 0.5.0', () => {
  expect(new BacklogRoom(fullContainer).measure(60 * mib)).toBe(Infinity)
})

test('tiny calls are refused once less than 64 MiB is free, but never the first 10,000', () => {
  const countUpTo = (usedMib: number): number => {
    let count = 0
    const usedBytes = (): number => usedMib * mib + count * 2_048
    const room = new BacklogRoom(() => () => ({ limitBytes: 256 * mib, usedBytes: usedBytes() }))
    while (room.hasRoomAfter(count)) count += 1
    return count
  }

  expect([countUpTo(128), countUpTo(250)]).toEqual([33_000, 10_000])
})
