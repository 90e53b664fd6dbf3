/** What owners and the members that wait do if somebody deletes the znodes of a recipe, for example with `conclave rm`. */
import type { Session } from 'conclave'
import { Once, Partitioner, Schedule, type Owner } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { describe, expect, test } from 'vitest'
import { sessionsOf } from '../sessions-of.ts'

const path = '/shop/job'

const deletions = [
  {
    what: 'its child',
    remove: async (admin: Session) => {
      const children = await admin.children(path, { read: 'linearizable' })
      const child = children.find((name) => name.startsWith('run-')) ?? ''
      await admin.delete(`${path}/${child}`)
    },
  },
  { what: 'the record', remove: (admin: Session) => admin.delete(path, { recursive: true }) },
] as const

/** Works until the ownership ends. */
function untilAborted({ signal }: Owner): Promise<never> {
  return new Promise((_, reject) => {
    signal.addEventListener('abort', () => reject(new Error('stopped')))
  })
}

describe('if somebody deletes the znode of a run', () => {
  test.each(deletions)('once: $what, its signal aborts before the next run', async ({ remove }) => {
    await using group = await ensemble()
    const [a, admin, b] = await sessionsOf(group)
    const owners: Owner[] = []
    // The next member is on the leader, which applies a deletion first.
    expect(group.leader?.id).toBe(3)
    const first = new Once(a, path, { clock: group.clock }).run((owner) => {
      owners.push(owner)
      return untilAborted(owner)
    })
    await group.until(() => owners.length === 1)
    const second = new Once(b, path, { clock: group.clock }).run(() => owners[0]?.signal.aborted)
    await group.advance(1_000)
    await remove(admin)

    expect(await Promise.all([first, second])).toEqual([true, true])
    expect(owners).toHaveLength(1)
    expect(owners[0]?.signal.reason).toMatchObject({ code: 'NO_NODE' })
  })

  test.each(deletions)('schedule: $what, it ends, and the next time runs', async ({ remove }) => {
    await using group = await ensemble()
    const [a, admin, b] = await sessionsOf(group)
    const runs: Owner[] = []
    const stopping = new AbortController()
    const jobs = [a, b].map((session) => {
      const job = new Schedule(session, path, { everyMs: 10_000 }, { clock: group.clock })
      const run = (owner: Owner): Promise<never> => {
        expect(runs.every(({ signal }) => signal.aborted)).toBe(true)
        runs.push(owner)
        return untilAborted(owner)
      }
      return job.run(run, stopping.signal)
    })
    await group.until(() => runs.length === 1)
    await remove(admin)
    await group.until(() => runs.length === 2)
    stopping.abort(new Error('the test is over'))

    expect(runs[0]?.signal.reason).toMatchObject({ code: 'NO_NODE' })
    await Promise.allSettled(jobs)
  })
})

test('a partition whose znode was deleted is taken again, after its signal has aborted', async () => {
  await using group = await ensemble()
  const [session, admin] = await sessionsOf(group)
  const owners: Owner[] = []
  const stopping = new AbortController()
  const partitioner = new Partitioner(session, path, { count: 1, clock: group.clock })
  const ended = partitioner.run(async (owner) => {
    owners.push(owner)
    await untilAborted(owner)
  }, stopping.signal)
  await group.until(() => owners.length === 1)
  await admin.delete(`${path}/owners/0`)
  await group.until(() => owners.length === 2)

  const [former, present] = owners as [Owner, Owner]
  expect(String(former.signal.reason)).toContain('deleted')
  expect(present.token).toBeGreaterThan(former.token)
  stopping.abort()
  await ended
})
