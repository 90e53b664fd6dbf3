/** Format 3 of a queue, which 0.13.0 cannot read. test/compat has the real release. */
import { ensemble, type TestEnsemble } from '@conclave/testing'
import { expect, test } from 'vitest'
import { parseSettings } from '../../src/queue/format/settings.ts'
import { memberOf } from '../members-of.ts'
import { codeOf, fail, layout } from './helpers.ts'

const dayMs = 86_400_000

/** Joins an app whose queues 0.13.0 has used, and in which one of its processes still runs. */
async function besideLastRelease(group: TestEnsemble) {
  const member = await memberOf(group)
  const session = await member.app.session()
  await session.create('/shop/queues', 'current')
  const old = await session.create('/shop/members/old', '{"protocol":12}', { mode: 'ephemeral' })
  const format = async () =>
    parseSettings((await session.get(layout.root)).data, layout.root).format
  return { ...member, format, endOld: () => session.delete(old.path) }
}

test('races and attempts keep the format, and new calls wait for the last old process', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app, errors, format, endOld } = await besideLastRelease(group)
  const [queue, seen] = [app.queue<string>('q'), [] as string[]]
  queue.work(async (job) => {
    if (job.data === 'race')
      await Promise.race([
        job.sleep('a', dayMs),
        job.step('b', () => job.attempt === 1 && fail('no')),
      ])
    if (job.data === 'parent') await job.run('a', queue, 'child')
    if (job.data === 'list') await job.waitFor('a', { signals: ['b'], timeoutMs: 1 })
    if (job.data === 'restart') throw job.restart('restarted')
    seen.push(job.data)
  })
  await queue.addAll(['race', 'parent', 'list', 'restart'].map((id) => ({ id, data: id })))
  await group.advance(70_000)
  const refused = { code: 'UNIMPLEMENTED' }
  await expect(queue.cancel('list')).rejects.toMatchObject(refused)
  await expect(queue.signal('list', 'c', 1, { id: 'a' })).rejects.toMatchObject(refused)
  expect([seen, await format(), errors.map(codeOf)]).toEqual([
    ['race'],
    2,
    [undefined, 'UNIMPLEMENTED'],
  ])
  await endOld()
  await group.advance(31_000)
  expect([seen.toSorted(), await format()]).toEqual([
    ['child', 'list', 'parent', 'race', 'restarted'],
    3,
  ])
})

test('a last error reaches its catch only an hour after the last old process', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app, format, endOld } = await besideLastRelease(group)
  const queue = app.queue('q')
  queue.work((job) => job.step('a', () => job.fatal('no')).catch(() => 'caught'))
  await group.advance(1_000)
  await endOld()
  await group.advance(3_000_000)
  await expect(queue.run(1)).rejects.toMatchObject({ code: 'JOB_FAILED' })
  expect(await format()).toBe(2)
  await group.advance(700_000)
  expect([await queue.run(1), await format()]).toEqual(['caught', 3])
})

test('an app that 0.13.0 has never used need not wait, however often it has restarted', async () => {
  await using group = await ensemble({ peers: 1 })
  await (await memberOf(group)).app.close()
  const queue = (await memberOf(group)).app.queue('q')
  queue.work((job) => job.step('a', () => job.fatal('no')).catch(() => 'caught'))
  expect(await queue.run(1)).toBe('caught')
})
