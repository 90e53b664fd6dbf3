/** The examples of docs/recipes/queue-groups.md. */
import { join } from 'conclave/recipes'
import { ensemble } from 'conclave/testing'
import { expect, test } from 'vitest'

interface Task {
  readonly contact: number
}

test('a small tenant does not wait for a large one, which is held to its rate', async () => {
  await using kit = await ensemble({ peers: 1 })
  const app = await join(kit.peer(1), '/shop', { clock: kit.clock })
  const [task, tenant] = [{ contact: 0 }, 'small']
  const pushed: unknown[] = []
  const pushToCrm = (group: string | undefined, { contact }: Task): unknown =>
    pushed.push(`${group} ${contact}`)
  const backlog = Array.from({ length: 20 }, (_, contact) => ({
    data: { contact },
    group: 'large',
  }))
  await app.queue<Task>('sync').addAll(backlog)

  const sync = app.queue<Task>('sync', {
    perGroup: { maxRunning: 2, rate: { limit: 5, windowMs: 1_000 } },
  })
  await sync.add(task, { group: tenant })
  sync.work(({ data, group }) => pushToCrm(group, data))

  await kit.advance(900)
  expect(pushed).toEqual(['large 0', 'small 0', 'large 1', 'large 2', 'large 3', 'large 4'])
})

test("a group's own limits replace perGroup, until they are deleted", async () => {
  await using kit = await ensemble({ peers: 1 })
  const app = await join(kit.peer(1), '/shop', { clock: kit.clock })
  const sync = app.queue<number>('sync', { perGroup: { maxRunning: 2 } })
  const runningAfter = async (ms: number): Promise<number> => {
    await kit.advance(ms)
    return (await sync.counts({ group: 'acme' })).running
  }
  await sync.addAll(Array.from({ length: 20 }, (_, data) => ({ data, group: 'acme' })))
  sync.work(() => kit.clock.sleep(1_000))

  await sync.setLimits({ maxRunning: 4, rate: { limit: 50, windowMs: 1_000 } }, { group: 'acme' })
  expect(await runningAfter(500)).toBe(4)
  await sync.setLimits(false, { group: 'acme' })
  expect(await runningAfter(1_000)).toBe(2)
  await sync.setLimits({ maxRunning: Infinity }, { group: 'acme' })
  expect(await runningAfter(200)).toBe(10)
  expect(await runningAfter(3_000)).toBe(0)
})

test('one group is paused, counted and cleared, and a missing name selects nothing', async () => {
  await using kit = await ensemble({ peers: 1 })
  const app = await join(kit.peer(1), '/shop', { clock: kit.clock })
  const sync = app.queue<number>('sync', { perGroup: { maxRunning: 2 } })
  const served: unknown[] = []
  sync.work(({ group }) => served.push(group))

  await sync.pause({ group: 'acme' })
  await sync.addAll(['acme', 'acme', 'other'].map((group) => ({ data: 0, group })))
  await kit.advance(500)

  await sync.pause({ group: 'acme' })
  const { waiting, limits } = await sync.counts({ group: 'acme' })
  await sync.clear({ state: 'waiting', group: 'acme' })
  await sync.resume({ group: 'acme' })

  await kit.advance(500)
  expect([waiting, limits, served]).toEqual([2, { maxRunning: 2 }, ['other']])
  await expect(sync.clear({ state: 'waiting', group: undefined })).rejects.toMatchObject({
    code: 'BAD_OPTION',
  })
})

test('a flood leaves room for a small group, and a cap refuses its group sooner', async () => {
  await using kit = await ensemble({ peers: 1 })
  const app = await join(kit.peer(1), '/shop', { clock: kit.clock })
  const sync = app.queue<number>('sync', { maxBytes: 64_000 })
  const flood = (group: string): Promise<unknown> =>
    sync.addAll(Array.from({ length: 200 }, (_, data) => ({ data, group })))
  await sync.setLimits({ maxBytes: 2_000 }, { group: 'capped' })

  await expect(flood('capped')).rejects.toThrow('group capped of queue sync has no room')
  await expect(flood('large')).rejects.toMatchObject({ code: 'LIMIT_EXCEEDED' })

  expect(await sync.add(0, { group: 'small' })).toMatchObject({ isNew: true })
  expect(await sync.counts({ group: 'capped' })).toMatchObject({ waiting: 3 })
})
