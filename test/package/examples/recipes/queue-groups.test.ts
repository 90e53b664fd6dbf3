/** The example of docs/recipes/queue-groups.md. */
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
