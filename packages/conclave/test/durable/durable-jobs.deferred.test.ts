/** The option `durable` of `once`, jobs, stored schedules and node-cron. */
import { runCoordinator } from '@conclave/adapters/node-cron'
import { Once, type App, type JobOptions } from 'conclave/recipes'
import { describe, expect, test } from 'vitest'
import { ending, service, unsaved } from './service.ts'

const durable = { durable: true }

describe('once', () => {
  test.each([true, false])(
    'keeps its result through the loss of all replicas only if durable: %s',
    async (isDurable) => {
      const { app, loseAll } = await service()
      await app.once('a', () => 'first', { durable: isDurable })
      await loseAll()

      expect(await app.once('a', () => 'second')).toBe(isDurable ? 'first' : 'second')
    },
  )

  test('does not start without a saved claim, and gives the claim back', async () => {
    const { app, group, bucket } = await service()
    bucket.isDown = true
    const once = new Once(await app.session(), '/a', { clock: group.clock })
    const error = await ending(once.run(() => 1, { ...durable, timeoutMs: 3_000 }))

    expect(error).toMatchObject(unsaved)
    expect(String(error)).toContain('file:///memory')
    expect(await once.run(() => 2, { interrupted: 'skip', timeoutMs: 1_000 })).toBe(2)
  })

  test('claims again if its session ends before the function has started', async () => {
    const { app, group, bucket } = await service()
    bucket.isDown = true
    const call = app.once('a', () => 1, { ...durable, interrupted: 'skip' })
    await group.expireSession(await app.session())
    bucket.isDown = false

    expect(await call).toBe(1)
  })

  test('gives no caller a result that is not saved', async () => {
    const { app, bucket } = await service()
    const options = { ...durable, timeoutMs: 3_000 }
    expect(await ending(app.once('a', () => (bucket.isDown = true), options))).toMatchObject(
      unsaved,
    )
    expect(await ending(app.once('a', () => 'again', options))).toMatchObject(unsaved)
    bucket.isDown = false

    expect(await app.once('a', () => 'again', durable)).toBe(true)
  })

  test('stores its result again after a restore has lost it', async () => {
    const { app, group, bucket, loseAll } = await service()
    let count = 0
    const call = app.once(
      'a',
      () => {
        count += 1
        bucket.isDown = count === 1
        return count
      },
      durable,
    )
    await group.advance(3_000)
    await loseAll()

    expect(await call).toBe(1)
    expect(await app.onceRecord('a')).toMatchObject({ state: 'done', result: 1 })
  })

  test('returns a saved result while the bucket is down', async () => {
    const { app, bucket, start } = await service()
    await app.once('a', () => 1, durable)
    bucket.isDown = true

    expect(await (await start()).once('a', () => 2, { ...durable, timeoutMs: 3_000 })).toBe(1)
  })
})

describe.each(['schedule', 'schedules'])('%s', (kind) => {
  /** Plans one run, shortly after an upload that has its definition. */
  async function planned(options: JobOptions, onRun?: () => void) {
    const world = await service()
    const due = new Date(world.group.clock.now() + 12_000)
    const runs: boolean[] = []
    const fn = ({ signal }: { signal: AbortSignal }): void => {
      runs.push(!signal.aborted)
      onRun?.()
    }
    const begin = (app: App) =>
      kind === 'schedule' ? app.schedule('a', due, fn, options) : app.schedules('a', fn, options)
    begin(world.app)
    if (kind === 'schedules') await world.app.schedules('a').set('key', due)
    await world.group.advance(11_000)
    return { ...world, runs, begin }
  }

  test.each([true, false])(
    'runs a time once through the loss of all replicas only if durable: %s',
    async (isDurable) => {
      const options = { durable: isDurable, missed: 'once' } as const
      // Only what is saved before the run counts, because its end is uploaded at once.
      const { group, runs, bucket, loseAll } = await planned(options, () => {
        bucket.isDown = runs.length === 1
      })
      await group.until(() => runs.length)
      await loseAll()
      await group.advance(20_000)

      expect(runs).toHaveLength(isDurable ? 1 : 2)
    },
  )

  test('saves the end of a run, so that no retry follows', async () => {
    const { group, runs, loseAll } = await planned({ ...durable, retry: { attempts: 2 } })
    await group.until(() => runs.length)
    await group.advance(2_000)
    await loseAll()
    await group.advance(20_000)

    expect(runs).toHaveLength(1)
  })

  test('waits for the bucket beyond maxLateMs and maxRunMs, and says why', async () => {
    const { group, runs, bucket, errors } = await planned({
      ...durable,
      maxLateMs: 1_000,
      maxRunMs: 1_000,
    })
    bucket.isDown = true
    await group.advance(15_000)
    expect(runs).toEqual([])
    bucket.isDown = false
    await group.until(() => runs.length)

    expect(runs).toEqual([true])
    expect(errors).toEqual([expect.stringContaining('out of order')])
  })

  test('leaves a waiting run to its successor, however late', async () => {
    const { app, group, runs, bucket, begin, start } = await planned({
      ...durable,
      maxLateMs: 1_000,
    })
    bucket.isDown = true
    await group.advance(8_000)
    await app.close()
    expect(runs).toEqual([])
    bucket.isDown = false
    begin(await start())
    await group.advance(20_000)

    expect(runs).toEqual([true])
  })
})

test('a durable fire of node-cron waits for the bucket, and later fires do not pile up', async () => {
  const { app, group, bucket } = await service()
  const coordinator = runCoordinator(app, { ...durable, timeoutMs: 10_000 })
  const fire = async (day: number) => coordinator.shouldRun(`a:2026-12-${day}T03:00:00.000Z`, 1)
  bucket.isDown = true
  const first = fire(10)
  expect(await Promise.race([first, group.advance(3_000)])).toBeUndefined()
  expect(await fire(11)).toBe(false)
  bucket.isDown = false

  expect([await first, await fire(10), await fire(12)]).toEqual([true, false, true])
})
