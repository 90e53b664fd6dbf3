import { describe, expect, test } from 'vitest'
import { Notices } from '../../src/tcp/notices.ts'
import { Recorder } from '../suite.ts'
import { FakeClock } from '../fake-clock.ts'

/** Returns a schedule whose tasks the test runs. */
function byHand() {
  const tasks: (() => void)[] = []
  return { tasks, schedule: (task: () => void) => void tasks.push(task) }
}

describe('notices', () => {
  test('are delivered later, together and in order', () => {
    const { tasks, schedule } = byHand()
    const heard = new Recorder()
    const notices = new Notices(heard, new FakeClock(), schedule)

    notices.add((listener) => listener.onLinkDown(1, 'a'))
    notices.add((listener) => listener.onLinkDown(2, 'b'))
    expect(heard.told).toEqual([])
    expect(tasks).toHaveLength(1)
    tasks.shift()?.()

    expect(heard.told.map(({ peer }) => peer)).toEqual([1, 2])
  })

  test('continue in order after a listener has thrown', () => {
    const { tasks, schedule } = byHand()
    const heard = new Recorder()
    const notices = new Notices(heard, new FakeClock(), schedule)
    notices.add((listener) => {
      listener.onLinkDown(1, 'a')
      notices.add((later) => later.onLinkDown(3, 'c'))
      throw new Error('of the listener')
    })
    notices.add((listener) => listener.onLinkDown(2, 'b'))

    expect(() => tasks.shift()?.()).toThrow('of the listener')
    while (tasks.length > 0) tasks.shift()?.()

    expect(heard.told.map(({ peer }) => peer)).toEqual([1, 2, 3])
  })

  test('end when the listener closes the transport, even between two events', () => {
    const { tasks, schedule } = byHand()
    const heard = new Recorder()
    const notices = new Notices(heard, new FakeClock(), schedule)
    notices.add((listener) => {
      listener.onLinkDown(1, 'a')
      notices.close()
    })
    notices.add((listener) => listener.onLinkDown(2, 'b'))

    tasks.shift()?.()
    notices.add((listener) => listener.onLinkDown(3, 'c'))

    expect(heard.told.map(({ peer }) => peer)).toEqual([1])
    expect(tasks).toEqual([])
  })
})
