/** `watch` of a queue follows one job to its end. */
import type { StoredJob } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from '@conclave/testing'
import { expect, test, vi } from 'vitest'
import { hang, memberOf } from '../members-of.ts'
import { codeOf, fail, none } from './helpers.ts'

/** Collects the states of a watch, and then `end`, or the code of its error. */
function follow(jobs: AsyncIterable<StoredJob>): unknown[] {
  const seen: unknown[] = []
  const loop = async (): Promise<void> => {
    for await (const { state, progress, result } of jobs)
      seen.push(`${state} ${(result ?? progress ?? '') as string}`.trim())
  }
  loop().then(
    () => seen.push('end'),
    (error: unknown) => seen.push(codeOf(error)),
  )
  return seen
}

/** Returns a process that has added the job `j`, and the queue of another. */
async function withJob(kit: TestEnsemble, delayMs?: number) {
  const { app } = await memberOf(kit)
  const queue = app.queue<string>('q')
  await queue.add('data', { id: 'j', delayMs })
  return { app, queue, other: (await memberOf(kit)).app.queue<string>('q') }
}

test('yields each state and the result, and keeps neither the job nor its id', async () => {
  await using kit = await ensemble({ peers: 1 })
  const { queue, other } = await withJob(kit, 1_000)
  const seen = follow(queue.watch('j'))
  await kit.advance(2_000)
  const worker = other.work(async (job) => {
    await kit.clock.sleep(100)
    job.progress(50)
    await kit.clock.sleep(2_000)
    return 'result'
  })
  await kit.advance(3_000)
  expect(seen).toEqual(['delayed', 'waiting', 'running', 'running 50', 'done result', 'end'])
  await worker.stop()
  expect(await queue.counts()).toMatchObject(none)
  expect(await queue.add('again', { id: 'j' })).toMatchObject({ isNew: true })
})

test('gives a slow loop the first state and the last, and ends with a failure', async () => {
  await using kit = await ensemble({ peers: 1 })
  const { queue, other } = await withJob(kit)
  const jobs = queue.watch('j')
  expect((await jobs.next()).value).toMatchObject({ state: 'waiting', data: 'data' })
  other.work(() => kit.clock.sleep(50).then(() => fail('no')), {
    retry: { attempts: 3, backoffMs: 50 },
  })
  await kit.advance(120_000)
  const rest = await Array.fromAsync(jobs)
  expect(rest.length).toBeLessThanOrEqual(2)
  expect(rest.at(-1)).toMatchObject({ state: 'failed', attempts: 3, error: { message: 'no' } })
})

test.each(['waiting', 'running'])('tells the removal of a %s job from a result', async (state) => {
  await using kit = await ensemble({ peers: 1 })
  const { queue, other } = await withJob(kit)
  if (state === 'running') other.work(hang)
  await kit.advance(100)
  const seen = follow(queue.watch('j'))
  await kit.advance(100)
  await other.remove('j')
  await other.add('unrelated', { id: 'j' })
  await kit.advance(100)
  expect(seen).toEqual([state, 'NO_NODE'])
})

test('follows a job that replaces its own, and one that restarts', async () => {
  await using kit = await ensemble({ peers: 1 })
  const { queue, other } = await withJob(kit)
  const seen = follow(queue.watch('j'))
  await kit.advance(100)
  await other.add('second', { id: 'j', replace: true })
  other.work((job) => {
    if (job.data === 'second') throw job.restart('third')
    return job.data
  })
  await kit.advance(1_000)
  expect(seen.slice(-2)).toEqual(['done third', 'end'])
})

test('goes on in the next session', async () => {
  await using kit = await ensemble({ peers: 1 })
  const { app, queue, other } = await withJob(kit)
  const seen = follow(queue.watch('j'))
  await kit.advance(100)
  await kit.expireSession(await app.session())
  other.work(() => 'result')
  await kit.advance(10_000)
  expect([seen[0], ...seen.slice(-2)]).toEqual(['waiting', 'done result', 'end'])
})

test('gets a large result that run() has already read', async () => {
  await using kit = await ensemble({ peers: 1 })
  const [{ app }, other] = [await memberOf(kit), (await memberOf(kit)).app.queue<string>('q')]
  const result = other.run('data')
  await kit.advance(100)
  const [{ id }] = (await other.list()).jobs as [StoredJob]
  const seen = follow(app.queue('q').watch(id))
  await kit.advance(100)
  const session = await app.session()
  const findAll = session.findAll.bind(session)
  vi.spyOn(session, 'findAll').mockImplementation((...given) =>
    kit.clock.sleep(1_000).then(() => findAll(...given)),
  )
  other.work(() => 'x'.repeat(10_000))
  await kit.advance(10_000)
  expect(seen.slice(-2)).toEqual([`done ${(await result) as string}`, 'end'])
})

test.each(['abort', 'break', 'close'])(
  'ends quietly at %s, and leaves no watch',
  async (ending) => {
    await using kit = await ensemble({ peers: 1 })
    const { app, queue } = await withJob(kit)
    const controller = new AbortController()
    const watch = vi.spyOn(await app.session(), 'watch')
    const jobs = queue.watch('j', { signal: controller.signal })
    const seen = follow(jobs)
    await kit.advance(100)
    if (ending === 'abort') controller.abort()
    else await (ending === 'break' ? jobs.return?.() : app.close())
    await kit.advance(100)
    expect(seen).toEqual(['waiting', 'end'])
    expect(watch.mock.calls.map(([, options]) => options?.signal?.aborted)).toEqual([true])
  },
)

test('refuses an unknown job and bad input, and creates no queue', async () => {
  await using kit = await ensemble({ peers: 1 })
  const queue = (await memberOf(kit)).app.queue('q')
  await expect(queue.watch('j').next()).rejects.toThrow(/no job j: .* keepMs/)
  expect(() => queue.watch(undefined as never)).toThrow(/watch\(\)/)
  expect(() => queue.watch('j', { timeoutMs: 1 } as never)).toThrow(/timeoutMs/)
  expect(await queue.delete()).toBe(false)
})
