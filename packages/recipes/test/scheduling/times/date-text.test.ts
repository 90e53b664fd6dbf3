/** Dates and time zones as people write them are read right, or refused. */
import { ensemble } from '@conclave/testing'
import { expect, onTestFinished, test, vi } from 'vitest'
import { schedulePath } from '../../../src/scheduling/stored-schedules/schedule-znodes.ts'
import { memberOf } from '../../members-of.ts'

const berlin = { timeZone: 'Europe/Berlin' }

test.each([
  ['01.02.2030 09:00', 'ISO 8601'],
  ['02/13/2030 09:00', 'ISO 8601'],
  ['Fri, 01 Feb 2030 09:00:00 GMT', 'ISO 8601'],
  ['2030-04-31 09:00', 'no such day'],
  ['2030-13-01T09:00', 'no such day'],
  ['0 3 * * ? *', '? is allowed only'],
  ['? 3 * * *', '? is allowed only'],
  ['0 3 ? * MON *', '? is allowed only'],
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
  ['2030-02-01T09:00:00+0530', '2030-02-01T03:30'],
  ['2030-02-01 09:00 Z', '2030-02-01T09:00'],
  ['2030-02-01t09:00:00z', '2030-02-01T09:00'],
])('jobs and stored schedules in Berlin run %s at %s UTC', async (when, utc) => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const plans = app.schedules('a')
  await plans.set('b', when, berlin)

  expect((await plans.get('b'))?.nextAt).toEqual(new Date(`${utc}Z`))
  expect(await app.schedule('a', when, () => 1, berlin).nextRun()).toEqual(new Date(`${utc}Z`))
})

test('a zone is a name of the IANA database, and an interval has no other field', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const plans = app.schedules('a')
  for (const timeZone of ['', 'BST', 'ist', 'PST']) {
    expect(() => app.schedule('a', '@daily', () => 1, { timeZone })).toThrow('IANA')
    await expect(plans.set('b', '@daily', { timeZone })).rejects.toThrow('IANA')
  }
  for (const timeZone of ['UTC', 'CET', 'EST', 'US/Pacific']) {
    await plans.set('b', '0 0 3 ? * MON', { timeZone })
  }

  const when = { everyMs: 60_000, startAt: new Date() }
  expect(() => app.schedule('a', when, () => 1)).toThrow('option startAt')
  await expect(plans.set('b', when)).rejects.toThrow('option startAt')
})

test.each([
  ['02/13/2030 09:00', 'Europe/Berlin', '2030-02-13T08:00'],
  ['Fri, 01 Feb 2030 09:00:00 GMT', 'Europe/Berlin', '2030-02-01T09:00'],
  ['0 9 1 7 *', 'BST', '2029-07-01T03:00'],
  ['0 9 1 7 *', '', '2029-07-01T09:00'],
  ['0 3 * * ? *', 'UTC', '2029-01-01T00:03'],
])('a stored schedule of %s in "%s" keeps its time, %s UTC', async (when, timeZone, utc) => {
  await using group = await ensemble({ peers: 1, startsAt: new Date('2029-01-01T00:00:00Z') })
  const { app } = await memberOf(group)
  const [plans, session] = [app.schedules('a'), await app.session()]
  await plans.set('b', '@daily')
  const path = schedulePath('/shop/schedules/a', 'b')
  const stored = JSON.parse(Buffer.from((await session.get(path)).data).toString()) as object
  await session.set(path, JSON.stringify({ ...stored, when, timeZone }))
  vi.stubEnv('TZ', 'Asia/Tokyo')
  onTestFinished(() => void vi.unstubAllEnvs())

  expect(await plans.nextRun('b')).toEqual(new Date(`${utc}Z`))
})
