/** Calls of an app that cannot succeed say so at once, and not by waiting or by doing something else. */
import type { App } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { describe, expect, test } from 'vitest'
import { hang, memberOf } from '../members-of.ts'

const typo = { timeout: 5 } as never

test.each<readonly [string, (app: App) => unknown]>([
  ['schedule', (app) => app.schedule('a', '* * * * *', hang, typo)],
  ['lastRun', (app) => app.schedule('a', '* * * * *', () => 1).lastRun(typo)],
  ['once', (app) => app.once('a', hang, typo)],
  ['onceRecord', (app) => app.onceRecord('a', typo)],
  ['lock', (app) => app.lock('a', hang, typo)],
  ['tryLock', (app) => app.tryLock('a', hang, typo)],
  ['readLock', (app) => app.readLock('a', hang, typo)],
  ['acquire', (app) => app.acquire('a', typo)],
  ['semaphore', (app) => app.semaphore('a', 1, hang, typo)],
  ['leader', (app) => app.leader('a', typo)],
  ['partitions', (app) => app.partitions('a', typo, hang)],
  ['eachSession', (app) => app.eachSession('a', hang, typo)],
  ['members', (app) => app.members(typo)],
  ['memberChanges', (app) => app.memberChanges(typo)],
  ['discover', (app) => app.discover(typo)],
  ['value', (app) => app.value('a', typo)],
  [
    'update of a value',
    async (app) => (await app.value('a', { initial: 1 })).update(() => 2, typo),
  ],
  ['changes of a value', async (app) => (await app.value('a', { initial: 1 })).changes(typo)],
  ['add of a counter', (app) => app.counter('a').add(1, typo)],
  ['get of a counter', (app) => app.counter('a').get(typo)],
  ['session', (app) => app.session(typo)],
  ['ready', (app) => app.ready(typo)],
  ['close', (app) => app.close(typo)],
])('%s refuses a misspelt option', async (_, call) => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)

  await expect((async () => call(app))()).rejects.toThrow(/option timeout is .* no such option/)
})

describe('tryLock', () => {
  test('without a quorum fails after 4 s with the reason, and leaves the lock free', async () => {
    await using group = await ensemble()
    const { app } = await memberOf(group)
    group.partition([1])
    const beganMs = group.nowMs
    const failure = { code: 'TIMEOUT', message: expect.stringContaining('no quorum') as string }

    await expect(app.tryLock('a', hang)).rejects.toMatchObject(failure)
    expect(Math.round(group.nowMs - beganMs)).toBe(4_000)
    group.heal()
    expect(await app.lock('a', () => 'free')).toBe('free')
  })

  test('without a session says why none can be opened', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    await group.peer(1).close()

    await expect(app.tryLock('a', hang, { timeoutMs: 500 })).rejects.toThrow(
      /within 500 ms .* no session can be opened \(.*closed/,
    )
  })
})
