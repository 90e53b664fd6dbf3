/** The attempts to open a directory that another peer uses, in virtual time. */
import { CoordinationError } from '@conclave/core/internal'
import { expect, test } from 'vitest'
import { BusyDirectory } from '../../src/peer/opening/busy-directory.ts'
import { ManualClock } from '../manual-clock.ts'

const locked = new CoordinationError('DIR_LOCKED', '/data is in use by process 7', {
  path: '/data',
})

/** Lets the promises of an attempt settle. */
const settled = (): Promise<void> => new Promise((resolve) => void setImmediate(resolve))

test('a busy directory is tried again, until an attempt succeeds', async () => {
  const clock = new ManualClock()
  let attempts = 0
  const opened = new BusyDirectory(clock).retry(async () => {
    attempts += 1
    if (attempts < 5) throw locked
    return 'peer'
  })

  for (const pauseMs of [50, 100, 200, 400]) {
    await settled()
    const before = attempts
    clock.advance(pauseMs - 1)
    await settled()
    expect(attempts).toBe(before)
    clock.advance(1)
  }

  await expect(opened).resolves.toBe('peer')
  expect(clock.timerCount).toBe(0)
})

test('a busy directory is not tried again after another error', async () => {
  const directory = new BusyDirectory(new ManualClock())
  const foreign = new CoordinationError('DIR_FOREIGN', '/data belongs to peer 2')

  await expect(directory.retry(() => Promise.reject(foreign))).rejects.toBe(foreign)
  expect(directory.timeoutError(300)).toBeNull()
})

test('a cancelled wait for a busy directory reports who uses it, and leaves no timer', async () => {
  const clock = new ManualClock()
  const directory = new BusyDirectory(clock)
  const opened = directory.retry(() => Promise.reject(locked))
  await settled()

  directory.cancel()

  await expect(opened).rejects.toBe(locked)
  expect(clock.timerCount).toBe(0)
  expect(directory.timeoutError(300)).toMatchObject({
    code: 'DIR_LOCKED',
    path: '/data',
    message: expect.stringMatching(/in use by process 7.*timeoutMs of 300/) as string,
  })
})
