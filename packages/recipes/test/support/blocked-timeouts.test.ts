/** A timeout that passes while the event loop is blocked lets the call read its answer first. */
import { expect, test } from 'vitest'
import { orAborted } from '../../src/support/abort-signals.ts'
import { Deadline } from '../../src/support/calls/deadline.ts'
import { systemClock } from '../../src/support/clock.ts'

function callDuringBlock(answer: () => Promise<string>): Promise<string> {
  const deadline = new Deadline({ timeoutMs: 10 }, systemClock, 'a call')
  const call = deadline.during((signal) => orAborted(answer(), signal))
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 200)
  return call
}

test('an answer that was due after the timeout, but within the block, counts', async () => {
  expect(await callDuringBlock(() => systemClock.sleep(20).then(() => 'answer'))).toBe('answer')
})

test('a call without an answer still times out', async () => {
  await expect(callDuringBlock(() => new Promise(() => undefined))).rejects.toMatchObject({
    code: 'TIMEOUT',
  })
})
