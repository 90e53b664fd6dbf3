/** Dates and time zones as people write them are read right, or refused. */
import { ensemble } from 'conclave/testing'
import { expect, test, vi } from 'vitest'
import { memberOf } from '../../members-of.ts'

const berlin = { timeZone: 'Europe/Berlin' }

test.each([
  ['01.02.2030 09:00', 'can be the month'],
  ['1/2/2030 09:00:00', 'can be the month'],
  ['01-02-2030 09:00', 'can be the month'],
  ['01/02/30 09:00', 'no year'],
  ['Feb 1 09:00', 'no year'],
  ['Feb 30 2030 09:00', 'no such day'],
  ['2030-04-31 09:00', 'no such day'],
])('jobs and stored schedules refuse %s', async (when, fault) => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)

  expect(() => app.schedule('a', when, () => 1, berlin)).toThrow(fault)
  await expect(app.schedules('a').set('b', when, berlin)).rejects.toThrow(fault)
})

test.each([
  ['2030-02-01T09:00:00', '2030-02-01T08:00'],
  ['2030-02-01 09:00', '2030-02-01T08:00'],
  ['2030-01-31T09:00:00-05:00', '2030-01-31T14:00'],
  ['02/13/2030 09:00', '2030-02-13T08:00'],
  ['2030/02/01 09:00', '2030-02-01T08:00'],
  ['Feb 1 2030 09:00', '2030-02-01T08:00'],
  ['Fri, 01 Feb 2030 09:00:00 GMT', '2030-02-01T09:00'],
  ['2030-02-01 09:00:00 UTC', '2030-02-01T09:00'],
])('jobs and stored schedules in Berlin run %s at %s UTC', async (when, utc) => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const plans = app.schedules('a')
  await plans.set('b', when, berlin)

  expect((await plans.get('b'))?.nextAt).toEqual(new Date(`${utc}Z`))
  expect(await app.schedule('a', when, () => 1, berlin).nextRun()).toEqual(new Date(`${utc}Z`))
})

test('an empty time zone is UTC, not that of the machine', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  vi.stubEnv('TZ', 'Asia/Tokyo')
  try {
    const job = app.schedule('a', '7 3 * * *', () => 1, { timeZone: '' })

    expect((await job.nextRun())?.getUTCHours()).toBe(3)
  } finally {
    vi.unstubAllEnvs()
  }
})
