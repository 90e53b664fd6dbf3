/** Apps of the last release and of this version share queues, in a rollout and in a rollback. */
import { propagation, trace } from '@opentelemetry/api'
import { W3CTraceContextPropagator } from '@opentelemetry/core'
import { TracerProvider } from '@opentelemetry/sdk-trace'
import { join, type App, type QueueJob } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from 'conclave/testing'
import { beforeAll, expect, onTestFinished, test } from 'vitest'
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

async function formatOf(app: App, queue: string): Promise<number> {
  const { data } = await (await app.session()).get(`/shop/queues/${queue}`)
  return (JSON.parse(Buffer.from(data).toString()) as { format: number }).format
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
    const hook = version === 'new' && { onFailed: ({ data }: QueueJob<number>) => hooks.push(data) }
    app.queue<number>('q', limits).work(work, { retry: { attempts: 3, backoffMs: 50 }, ...hook })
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
  expect(hooks.length).toBeGreaterThan(0)
  expect(new Set(hooks).size).toBe(hooks.length)
  expect(errors.filter((error) => !String(error).includes('planned'))).toEqual([])
  expect(await apps[0]!.queue('q').counts()).toMatchObject({
    waiting: 0,
    delayed: 0,
    running: 0,
    failed: Math.floor(count / 11),
  })
  expect(await formatOf(apps[0]!, 'q')).toBe(1)
})

test("an old worker keeps to runAt and to a queue's retry, and leaves no size behind of a traced job", async () => {
  trace.setGlobalTracerProvider(new TracerProvider())
  propagation.setGlobalPropagator(new W3CTraceContextPropagator())
  onTestFinished(() => {
    for (const api of [trace, propagation]) api.disable()
  })
  await using group = await ensemble({ peers: 1 })
  const [old, app] = [await appOf(group, 'old'), await appOf(group, 'new')]
  const runAt = new Date(group.clock.now() + 60_000)
  const areOnTime: boolean[] = []
  old.queue('q').work(() => {
    areOnTime.push(group.clock.now() >= runAt.getTime())
    throw new Error('planned')
  })
  const queue = app.queue('q', { retry: { attempts: 2 } })
  await queue.add(1, { runAt })
  await group.advance(120_000)

  expect(areOnTime).toEqual([true, true])
  expect(await old.queue('q').clear({ state: 'failed' })).toBe(1)
  expect(await queue.counts()).toMatchObject({ failed: 0, bytes: 0 })
})

test('a new queue has format 2 only an hour after the last old process has been seen', async () => {
  await using group = await ensemble({ peers: 1 })
  const [old, app] = [await appOf(group, 'old'), await appOf(group, 'new')]
  await app.queue('beside').add(1)
  expect(await old.queue('beside').add(2)).toMatchObject({ isNew: true })
  await old.close()
  await app.queue('after').add(1)
  await group.advance(3_500_000)
  await app.queue('soon').add(1)
  await group.advance(101_000)
  await app.queue('late').add(1)
  const formats = await Promise.all(
    ['beside', 'after', 'soon', 'late'].map((name) => formatOf(app, name)),
  )
  expect(formats).toEqual([1, 1, 1, 2])

  await appOf(group, 'old')
  await app.queue('again').add(1)
  expect(await formatOf(app, 'again')).toBe(1)
})

test('a new queue keeps format 1 after a deploy that has stopped the old process first', async () => {
  await using group = await ensemble({ peers: 1 })
  const old = await appOf(group, 'old')
  await old.counter('visits').add(1)
  await old.close()
  const app = await appOf(group, 'new')
  await app.queue('q').add(1)
  expect(await formatOf(app, 'q')).toBe(1)
})

test('keep waits for the last old process, and then an old one is refused and changes nothing', async () => {
  await using group = await ensemble({ peers: 1 })
  const errors: unknown[] = []
  const [old, app] = [await appOf(group, 'old'), await appOf(group, 'new', errors)]
  const queue = app.queue('q', { keep: { ms: 600_000 } })
  queue.work(() => 'sent')
  await group.advance(40_000)
  expect(await old.queue('q').run(1)).toBe('sent')
  expect(await formatOf(app, 'q')).toBe(1)
  expect(errors.map(String)).toEqual([expect.stringMatching(/keep .* does not apply yet/)])

  await old.close()
  await group.advance(31_000)
  await queue.run(2, { id: 'kept' })
  expect(await queue.get('kept')).toMatchObject({ state: 'done', result: 'sent' })
  const late = await appOf(group, 'old')
  await expect(late.queue('q').add(3)).rejects.toThrow(/format 2 .* upgrade Conclave/)
  expect(await queue.counts()).toMatchObject({ waiting: 0, done: 1 })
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
