/** Apps of the last release and of this version share locks, jobs, stored schedules, `once` and barriers. */
import { join, type App } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from 'conclave/testing'
import { beforeAll, expect, test } from 'vitest'
import { releasedProgram } from '../../system/acceptance/released-program.ts'

let joinReleased: typeof join

beforeAll(async () => {
  const program = await releasedProgram('test/compat/released/recipes-entry.ts')
  joinReleased = ((await import(program.href)) as { readonly join: typeof join }).join
})

async function appsOf(group: TestEnsemble, errors: unknown[] = []): Promise<readonly [App, App]> {
  const options = { clock: group.clock, onError: (error: unknown) => errors.push(error) }
  return [
    await joinReleased(group.peer(1), '/shop', { ...options, id: 'old' }),
    await join(group.peer(1), '/shop', { ...options, id: 'new' }),
  ]
}

test('a lock has one holder, whom the newer app can name and remove', async () => {
  await using group = await ensemble({ peers: 1 })
  const [old, app] = await appsOf(group)
  const held = await old.acquire('a')

  await expect(app.lock(['a', 'b'], () => 1, { timeoutMs: 100 })).rejects.toMatchObject({
    holder: 'old',
  })
  await app.forceRelease('a')
  expect(await app.lock('a', () => old.tryLock('a', () => 1))).toBeUndefined()
  expect(held.signal.aborted).toBe(true)
})

test('no time of a job runs twice, and the older app reads the skipped ones', async () => {
  await using group = await ensemble({ peers: 1 })
  const apps = await appsOf(group)
  const runs: [string, number][] = []
  const [old, current] = apps.map((app) =>
    app.schedule(
      'a',
      { everyMs: 1_000 },
      async ({ plannedAt }) => {
        await group.clock.sleep(runs.push([app.id, plannedAt.getTime()]) % 2 === 0 ? 2_500 : 10)
      },
      { historySize: 100 },
    ),
  )
  await group.advance(60_000)
  // Times without a process are skipped. Those that a long run displaces are not.
  await Promise.all([old!.stop(), current!.stop()])
  await group.advance(5_000)
  apps[1].schedule('a', { everyMs: 1_000 }, () => undefined, { historySize: 100 })
  await group.advance(500)

  expect(new Set(runs.map(([, ms]) => ms)).size).toBe(runs.length)
  expect(new Set(runs.map(([id]) => id)).size).toBe(2)
  expect((await old!.history()).filter(({ error }) => error?.name === 'Skipped')).not.toEqual([])
})

test('each time of the stored schedules runs once, while they move and are changed by both', async () => {
  await using group = await ensemble({ peers: 1 })
  const errors: unknown[] = []
  const apps = await appsOf(group, errors)
  const runs: string[] = []
  const [old, plans] = apps.map((app) =>
    app.schedules('a', ({ key, plannedAt }) => runs.push(`${key} ${plannedAt.getTime()}`)),
  )
  const keys = ['a', 'b', 'c', 'd', 'e', 'f']
  await group.advance(1_000)
  for (const key of keys) await old!.set(key, { everyMs: 2_000 })
  for (const key of keys) await plans!.pause(key).then(() => plans!.resume(key))
  await group.advance(6_000)
  for (const key of keys) await old!.set(key, { everyMs: 2_000 }, { data: 1 })
  await plans!.stop()
  await group.advance(6_000)

  expect([runs.length, new Set(runs).size, errors]).toEqual([36, 36, []])
  expect((await old!.list()).plans.map(({ lastRun }) => lastRun?.state)).toEqual(
    keys.map(() => 'done'),
  )
})

test('both get the result of once, and pass a barrier together', async () => {
  await using group = await ensemble({ peers: 1 })
  const apps = await appsOf(group)
  for (const [first, second] of [apps, [apps[1], apps[0]] as const]) {
    await first.once(first.id, () => first.id, { keepMs: 60_000 })
    expect(await second.once(first.id, () => second.id)).toBe(first.id)
  }

  await expect(Promise.all(apps.map((app) => app.barrier('a', 2)))).resolves.toHaveLength(2)
})

test('every retry of a stored schedule runs, in one of the two apps', async () => {
  await using group = await ensemble({ peers: 1 })
  const done: string[] = []
  const [plans] = (await appsOf(group)).map((app) =>
    app.schedules(
      'a',
      ({ key, attempt }) => (attempt === 1 ? Promise.reject(new Error('busy')) : done.push(key)),
      { retry: { attempts: 2, backoffMs: 100 } },
    ),
  )
  await group.advance(1_000)
  for (const key of 'abcdefghijkl') await plans!.set(key, new Date(group.clock.now()))
  await group.advance(1_000)

  expect(done.sort().join('')).toBe('abcdefghijkl')
})
