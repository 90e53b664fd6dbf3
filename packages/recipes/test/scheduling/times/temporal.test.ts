/** The exact times of Temporal stand wherever a `Date` does. Times are virtual. */
import { ensemble } from '@conclave/testing'
import { expect, test } from 'vitest'
import { memberOf } from '../../members-of.ts'

const start = Temporal.Instant.from('2030-03-31T00:00:00Z')
const due = start.add({ seconds: 5 })

test.each([
  ['an Instant', due],
  ['a ZonedDateTime', due.toZonedDateTimeISO('Asia/Kathmandu')],
])('a job and a stored schedule run once at %s', async (_, when) => {
  await using group = await ensemble({ peers: 1, startsAt: start })
  const { app } = await memberOf(group)
  const runs: string[] = []
  const note = ({ plannedAt }: { plannedAt: Date }) => void runs.push(plannedAt.toISOString())
  app.schedule('job', when, note)
  await app.schedules('stored', note).set('key', when)
  await group.advance(10_000)

  expect(runs).toEqual(['2030-03-31T00:00:05.000Z', '2030-03-31T00:00:05.000Z'])
})

test('a time of Temporal without a zone is refused by its name', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const plain = Temporal.PlainDateTime.from('2030-01-01T09:00') as never
  const refusal = /is a Temporal\.PlainDateTime: expected .* or ZonedDateTime/

  expect(() => app.schedule('job', plain, () => undefined)).toThrow(refusal)
  await expect(app.schedules('stored').set('key', plain)).rejects.toThrow(refusal)
})
