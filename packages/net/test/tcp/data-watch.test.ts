import { describe, expect, test } from 'vitest'
import { DataWatch, ticksPerDeadline } from '../../src/tcp/data-watch.ts'

/** Returns the number of ticks until bytes are reported as lost, or `null` after `limit` ticks. */
function ticksUntilLost(tick: () => boolean, limit = 50): number | null {
  for (let count = 1; count <= limit; count += 1) if (tick()) return count
  return null
}

describe('the watch over the data connection', () => {
  test('bytes that do not arrive are lost after the deadline, not before', () => {
    const watch = new DataWatch()
    watch.tick({ sent: 100, received: 100 })
    watch.onCount({ sent: 150, received: 100 }, 100)

    const ticks = ticksUntilLost(() => watch.tick({ sent: 100, received: 100 }))

    expect(ticks).toBe(ticksPerDeadline + 1)
  })

  test('no bytes are lost as long as others arrive', () => {
    const watch = new DataWatch()
    watch.onCount({ sent: 2 ** 40, received: 0 }, 0)
    let received = 0

    const ticks = ticksUntilLost(() => {
      received += 1
      return watch.tick({ sent: 0, received })
    })

    expect(ticks).toBeNull()
  })

  test('bytes that arrive late restart the deadline', () => {
    const watch = new DataWatch()
    watch.onCount({ sent: 150, received: 0 }, 0)
    for (let count = 0; count < ticksPerDeadline; count += 1) {
      expect(watch.tick({ sent: 0, received: 100 })).toBe(false)
    }

    watch.tick({ sent: 0, received: 150 })
    watch.onCount({ sent: 151, received: 0 }, 0)

    expect(ticksUntilLost(() => watch.tick({ sent: 0, received: 150 }))).toBe(ticksPerDeadline + 1)
  })

  test('our bytes are lost if new heartbeats still do not count them', () => {
    const watch = new DataWatch()
    watch.onCount({ sent: 0, received: 100 }, 100)
    watch.tick({ sent: 100, received: 0 })

    const ticks = ticksUntilLost(() => {
      watch.onCount({ sent: 0, received: 100 }, 500)
      return watch.tick({ sent: 500, received: 0 })
    })

    // One more than the deadline, because a heartbeat cannot count bytes that were sent just before it.
    expect(ticks).toBe(ticksPerDeadline + 2)
  })

  test('a peer that is completely silent or was blocked is not checked here', () => {
    const watch = new DataWatch()
    watch.onCount({ sent: 0, received: 100 }, 100)
    watch.tick({ sent: 500, received: 0 })

    expect(ticksUntilLost(() => watch.tick({ sent: 500, received: 0 }))).toBeNull()
    // It wakes up: one heartbeat is from before it reads the waiting bytes, then it has read them all.
    watch.onCount({ sent: 0, received: 100 }, 500)
    expect(watch.tick({ sent: 500, received: 0 })).toBe(false)
    watch.onCount({ sent: 0, received: 500 }, 500)
    expect(ticksUntilLost(() => watch.tick({ sent: 500, received: 0 }))).toBeNull()
  })

  test('a connection without missing bytes can be idle forever', () => {
    const watch = new DataWatch()

    const ticks = ticksUntilLost(() => {
      watch.onCount({ sent: 70, received: 90 }, 90)
      return watch.tick({ sent: 90, received: 70 })
    })

    expect(ticks).toBeNull()
  })

  test('a count of more bytes than were sent is refused', () => {
    expect(() => new DataWatch().onCount({ sent: 0, received: 101 }, 100)).toThrow(
      /101 bytes are said to have arrived, but only 100 were sent/,
    )
  })
})
