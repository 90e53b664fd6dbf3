/** Apps of the last release and of this version share queues, in a rollout and in a rollback. */
import { join, type App, type QueueJob } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from 'conclave/testing'
import { beforeAll, expect, test } from 'vitest'
import { releasedProgram } from '../../system/acceptance/released-program.ts'

let joinReleased: typeof join

beforeAll(async () => {
  const program = await releasedProgram('test/compat/released/recipes-entry.ts')
  joinReleased = ((await import(program.href)) as { readonly join: typeof join }).join
})

function appOf(group: TestEnsemble, version: 'old' | 'new', errors: unknown[] = []): Promise<App> {
  const options = { clock: group.clock, onError: (error: unknown) => errors.push(error) }
  return (version === 'old' ? joinReleased : join)(group.peer(1), '/shop', options)
}

test.each([
  ['without limits', {}],
  ['with limits', { maxRunning: 4, rate: { limit: 200, windowMs: 1_000 } }],
])('a rollout and its rollback lose and repeat no job, %s', async (_, limits) => {
  await using group = await ensemble({ peers: 1 })
  const errors: unknown[] = []
  const ends: number[] = []
  const hooks: number[] = []
  const work = async ({ data, attempt, fatal }: QueueJob<number>): Promise<number> => {
    await group.clock.sleep(data % 40)
    if (data % 7 === 0 && attempt === 1) throw new Error('planned')
    ends.push(data)
    if (data % 11 === 0) throw fatal(new Error('planned'))
    return data
  }
  const start = async (version: 'old' | 'new'): Promise<App> => {
    const app = await appOf(group, version, errors)
    const onFailed = ({ data }: QueueJob<number>): number => hooks.push(data)
    app.queue<number>('q', limits).work(work, { retry: { attempts: 3, backoffMs: 50 }, onFailed })
    return app
  }
  const apps = [await start('old'), await start('old')]
  let count = 0
  for (const version of ['new', 'new', 'old', 'old', 'new', 'new'] as const) {
    for (const app of apps) {
      const serials = Array.from({ length: 50 }, () => (count += 1))
      await app.queue<number>('q').addAll(
        serials.map((data) => ({
          data,
          ...(data % 2 === 0 && { id: `${data}` }),
          ...(data % 5 === 0 && { key: 'k' }),
        })),
      )
    }
    apps.push(await start(version))
    await group.advance(200)
    await apps.shift()!.close({ graceMs: 20_000 })
  }
  await group.advance(30_000)

  expect(ends.toSorted((a, b) => a - b)).toEqual(Array.from({ length: count }, (_, at) => at + 1))
  const ofKey = ends.filter((data) => data % 5 === 0)
  expect(ofKey).toEqual(ofKey.toSorted((a, b) => a - b))
  expect(hooks.toSorted()).toEqual(ends.filter((data) => data % 11 === 0).toSorted())
  expect(errors.filter((error) => !String(error).includes('planned'))).toEqual([])
  expect(await apps[0]!.queue('q').counts()).toMatchObject({
    waiting: 0,
    delayed: 0,
    running: 0,
    failed: Math.floor(count / 11),
  })
})

test('the last release finds the id of a tombstone taken, and deletes it with its whole size', async () => {
  await using group = await ensemble({ peers: 1 })
  const [old, current] = [await appOf(group, 'old'), await appOf(group, 'new')]
  const queue = current.queue<string>('q', { maxBytes: 100_000 })
  const worker = queue.work(() => 'r'.repeat(60_000))
  const jobs = ['a', 'b', 'c'].map((id) => ({ id, data: 'x'.repeat(3_000), keepMs: 60_000 }))
  await queue.addAll(jobs)
  await group.advance(1_000)
  await worker.stop()
  const earlier = old.queue<string>('q')
  earlier.work(() => undefined)
  await group.advance(1_000)

  expect(await earlier.addAll(jobs)).toMatchObject(jobs.map(() => ({ isNew: false })))
  expect(await earlier.get('a')).toBeUndefined()
  await expect(earlier.run('', { id: 'a' })).rejects.toMatchObject({ code: 'RESULT_LOST' })
  await group.advance(62_000)
  expect(await queue.counts()).toMatchObject({ done: 0, bytes: 0 })
  // Only the receipts decide about this size.
  await expect(queue.add('x'.repeat(99_500))).rejects.toThrow('it holds 0 bytes')
})
