/** The example of docs/recipes/stored-schedules.md. */
import { join } from 'conclave/recipes'
import { ensemble } from 'conclave/testing'
import { expect, test } from 'vitest'

test('a stored schedule runs at its time in its zone, with its data', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await join(group.peer(1), '/shop', { clock: group.clock })
  const reported: string[][] = []
  const report = (key: string, tier: string): unknown => reported.push([key, tier])

  const reports = app.schedules<{ tier: string }>('tenant-report', ({ key, data }) =>
    report(key, data.tier),
  )
  await reports.set('acme', '0 6 * * 1', { timeZone: 'Asia/Tokyo', data: { tier: 'pro' } })
  await reports.set('globex', new Date('2030-01-01T09:00:00Z'), { data: { tier: 'trial' } })
  await reports.delete('globex')

  const { plans } = await reports.list()
  // Monday at 6 in Tokyo is Sunday at 21 in UTC.
  expect(plans.map(({ key, nextAt }) => [key, nextAt?.getUTCDay(), nextAt?.getUTCHours()])).toEqual(
    [['acme', 0, 21]],
  )
  await reports.set('acme', '* * * * * *', { timeZone: 'Asia/Tokyo', data: { tier: 'pro' } })
  await group.until(() => reported.length > 0)
  expect(reported).toEqual([['acme', 'pro']])
})
