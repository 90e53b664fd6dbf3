/** The locks that a shutdown still grants, and those that it does not wait for. */
import { ensemble } from '@conclave/testing'
import { describe, expect, test } from 'vitest'
import { memberOf } from '../members-of.ts'

describe('after a bare close(), a run that never takes its signal', () => {
  async function closeDuringLocks(lockCount: number, hasOtherCaller = false) {
    await using group = await ensemble({ peers: 1 })
    const { app, errors } = await memberOf(group)
    let doneCount = 0
    const job = app.schedule('bill', '0 0 1 1 *', async () => {
      for (; doneCount < lockCount; doneCount += 1)
        await app.lock(`order/${doneCount}`, () => group.clock.sleep(700))
    })
    await job.runNow()
    await group.until(() => doneCount === 1)
    const closed = app.close().then(() => 'closed', String)
    const outside = hasOtherCaller && (await app.lock('other', () => 'granted').catch(String))
    await group.advance(60_000)
    return { doneCount, errors, outside, closed: await closed }
  }

  test('gets its locks until it ends', async () => {
    expect(await closeDuringLocks(5)).toMatchObject({ doneCount: 5, errors: [], closed: 'closed' })
  })

  test('is the only caller that gets a lock', async () => {
    const { doneCount, outside } = await closeDuringLocks(5, true)

    expect([doneCount, outside]).toEqual([5, expect.stringContaining('the app is closed')])
  })

  test('gets none after the deadline', async () => {
    const { doneCount, errors, closed } = await closeDuringLocks(Infinity)

    expect(doneCount).toBe(1 + Math.ceil(10_000 / 700))
    expect(errors).toMatchObject([{ code: 'SESSION_CLOSED' }])
    expect(closed).toContain('still runs')
  })
})

test.each([
  { ttlMs: 600_000, graceMs: 20_000, runMs: 0, seconds: 6 },
  { ttlMs: 600_000, graceMs: 0, runMs: 0, seconds: 5 },
  { ttlMs: 600_000, graceMs: 0, runMs: 7_700, seconds: 8 },
  { ttlMs: undefined, graceMs: 20_000, runMs: 0, seconds: 30 },
])(
  'a handle with ttlMs $ttlMs beside a callback of $runMs ms is held for $seconds s of a close with graceMs $graceMs',
  async ({ ttlMs, graceMs, runMs, seconds }) => {
    await using group = await ensemble({ peers: 1 })
    const [{ app }, next] = [await memberOf(group), await memberOf(group)]
    await app.acquire('digest', { ttlMs })
    await new Promise<void>((begun) => {
      void app.lock('work', () => (begun(), group.clock.sleep(runMs)))
    })
    const sinceMs = group.clock.now()
    const closed = app.close({ graceMs })
    const takenMs = await next.app.lock('digest', () => group.clock.now())
    await closed

    expect(Math.round((takenMs - sinceMs) / 1_000)).toBe(seconds)
  },
)
