/** `app.job`, in a process that does not run the job. Times are virtual. */
import { ensemble } from '@conclave/testing'
import { expect, test } from 'vitest'
import { memberOf } from '../members-of.ts'

test('a handle runs, pauses and inspects the job of another process, and agrees with that process', async () => {
  await using group = await ensemble({ peers: 1 })
  const [worker, web] = [await memberOf(group), await memberOf(group)]
  let runCount = 0
  const run = (): void => {
    if ((runCount += 1) === 1) throw new Error('planned')
  }
  const retry = { attempts: 2, backoffMs: 5_000 }
  const own = worker.app.schedule('report/daily', '0 3 29 2 *', run, { retry })
  const job = web.app.job('report/daily')
  const nextRun = async (): Promise<Date | undefined> => {
    await group.advance(100)
    const next = await job.nextRun()
    expect(next).toEqual(await own.nextRun())
    return next
  }
  const scheduled = await nextRun()
  expect(scheduled?.toISOString()).toContain('-02-29T03:00')

  await job.runNow()
  expect((await nextRun())!.getTime()).toBeLessThan(group.clock.now() + 6_000)
  await job.pause()
  expect([await job.isPaused(), await own.isPaused(), await nextRun()]).toEqual([
    true,
    true,
    undefined,
  ])
  await group.advance(10_000)
  expect(await job.lastRun()).toMatchObject({ state: 'failed', isManual: true, by: worker.app.id })

  await job.resume()
  expect([await job.isPaused(), await nextRun()]).toEqual([false, scheduled])
  expect((await job.history()).map(({ state }) => state)).toEqual(['done', 'failed'])
  expect(web.app.health().works).toEqual([])
})

test('the handle of a job that nobody has scheduled reads nothing, and refuses changes', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const job = app.job('typo')

  for (const method of ['runNow', 'pause', 'resume'] as const)
    await expect(job[method]()).rejects.toMatchObject({ code: 'NO_NODE' })
  const reads = [job.lastRun(), job.history(), job.nextRun(), job.isPaused()]
  expect(await Promise.all(reads)).toEqual([undefined, [], undefined, false])
  expect(() => app.job(...(['report', '0 3 * * *'] as unknown as [string]))).toThrow(/schedule\(\)/)
})
