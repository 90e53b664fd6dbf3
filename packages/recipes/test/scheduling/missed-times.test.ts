/** What happens to the time of a nightly job that passes during downtime, or during a pause. */
import type { App, JobOptions, JobRun } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { describe, expect, test } from 'vitest'
import { memberOf } from '../members-of.ts'

interface Control {
  pause(): Promise<void>
  resume(): Promise<void>
}

type Begin = (app: App, fn: (run: JobRun) => void, options: JobOptions) => Promise<Control>

const nightly = '0 3 * * *'
const night = ['2030-01-01T03:00:00.000Z']

describe.each<[string, Begin]>([
  ['a job', async (app, fn, options) => app.schedule('a', nightly, fn, options)],
  [
    'a stored schedule',
    async (app, fn, options) => {
      const schedules = app.schedules('a', fn, options)
      await schedules.set('b', nightly)
      return { pause: () => schedules.pause('b'), resume: () => schedules.resume('b') }
    },
  ],
])('%s', (_, begin) => {
  async function beforeThree() {
    const group = await ensemble({ peers: 1, startsAt: new Date('2030-01-01T02:59:30Z') })
    const runs: string[] = []
    const start = async (options: JobOptions = {}) => {
      const { app } = await memberOf(group)
      const control = await begin(app, (run) => runs.push(run.plannedAt.toISOString()), options)
      await group.advance(10_000)
      return { app, control }
    }
    return { group, runs, start, [Symbol.asyncDispose]: () => group.close() }
  }

  test.each<[JobOptions, string[]]>([
    [{}, night],
    [{ maxLateMs: 60_000 }, []],
    [{ missed: 'skip' }, []],
  ])('after downtime, with %j', async (options, expected) => {
    await using shop = await beforeThree()
    await (await shop.start(options)).app.close()
    await shop.group.advance(180_000)
    await shop.start(options)
    expect(shop.runs).toEqual(expected)

    // A time that has run or was skipped stays so under the default.
    await shop.start()
    expect(shop.runs).toEqual(expected)
  })

  test.each<[JobOptions, string[]]>([
    [{}, []],
    [{ missed: 'once' }, night],
  ])('after a pause, with %j', async (options, expected) => {
    await using shop = await beforeThree()
    const { control } = await shop.start(options)
    await control.pause()
    await shop.group.advance(180_000)
    await control.resume()
    await shop.start(options)

    expect(shop.runs).toEqual(expected)
  })
})
