/** A sample of the values of Temporal, in MessagePack and beside JSON. */
import assert from 'node:assert/strict'
import { sample } from './sample.ts'

const values = [
  Temporal.Instant.from('2030-01-01T09:00:00.000000001Z'),
  'a string between them',
  Temporal.ZonedDateTime.from('2027-10-31T02:30+01:00[Europe/Berlin]'),
  Temporal.PlainDate.from('2027-02-28'),
  Temporal.PlainTime.from('23:59:59.999999999'),
  Temporal.PlainDateTime.from('2027-02-28T12:00'),
  Temporal.PlainYearMonth.from('2027-02'),
  Temporal.PlainMonthDay.from('02-29'),
  Temporal.Duration.from({ milliseconds: 1_500 }),
]

/** `deepEqual` does not look into these values. */
function described(list: unknown): unknown[] {
  return (list as typeof values).map((value) => [
    Object.prototype.toString.call(value),
    value.toString(),
    value instanceof Temporal.Duration && value.milliseconds,
  ])
}

export const temporalSamples = {
  'values of Temporal': sample({
    since: '0.13.0',
    async write({ join }) {
      const app = await join()
      await app.map('temporal').set('all', values)
      await app.queue('temporal').add(values, { id: 'all' })
      await app.once('temporal', () => values)
    },
    async check({ join }) {
      const app = await join()
      const found = [
        await app.map('temporal').get('all'),
        (await app.queue('temporal').get('all'))?.data,
        await app.once('temporal', (): unknown => assert.fail('it runs again')),
      ]
      for (const list of found) assert.deepEqual(described(list), described(values))
    },
  }),
}
