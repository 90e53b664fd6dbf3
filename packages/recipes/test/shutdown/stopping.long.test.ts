/** What functions can do while their work stops or their app closes. */
import { join, type App, type Work } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { describe, expect, test } from 'vitest'
import { memberOf, serve } from '../members-of.ts'

type Begin = (app: App, fn: () => Promise<void>) => Work

const works: readonly (readonly [string, Begin])[] = [
  ['schedule', (app, fn) => app.schedule('a', { everyMs: 1_000 }, fn)],
  ['lead', (app, fn) => app.lead('a', fn)],
  ['partitions', (app, fn) => app.partitions('a', { count: 1 }, fn)],
  ['eachSession', (app, fn) => app.eachSession('a', fn)],
]

describe.each(works)('the function of %s', (_, begin) => {
  test('can await the stop of its own work, and another member continues', async () => {
    await using group = await ensemble({ peers: 1 })
    const [first, second] = [await memberOf(group), await memberOf(group)]
    const steps: string[] = []
    const leave = async (depth: number): Promise<void> => {
      await (depth === 0 ? stop() : leave(depth - 1))
    }
    const stop = async (): Promise<void> => work.stop()
    const work = begin(first.app, async () => {
      await group.clock.sleep(10)
      await leave(20)
      steps.push('stopped')
    })
    await group.advance(1_500)
    begin(second.app, async () => void steps.push('taken over'))
    await group.advance(1_500)

    expect(steps.slice(0, 2)).toEqual(['stopped', 'taken over'])
    expect([first.app.health().works, first.errors]).toEqual([[], []])
  })

  test('is waited for when the function of another work awaits its stop', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const steps: string[] = []
    const work = begin(app, async () => {
      steps.push('begun')
      await group.clock.sleep(2_000)
      steps.push('ended')
    })
    await group.until(() => steps.length === 1)
    app.lead('b', () => work.stop().then(() => steps.push('stopped')))
    await group.until(() => steps.length === 3)

    expect(steps).toEqual(['begun', 'ended', 'stopped'])
  })

  test('is waited for when a timer that it has started awaits its stop', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const steps: string[] = []
    const work = begin(app, async () => {
      void group.clock
        .sleep(100)
        .then(async () => steps.push(await work.stop().then(() => 'stopped')))
      await group.clock.sleep(20_000)
      steps.push('ended')
    })
    await group.until(() => steps.length === 2)

    expect(steps).toEqual(['ended', 'stopped'])
  })

  test('does not hang if it awaits its stop through a callback', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    let hasEnded = false
    const work = begin(app, async () => {
      await new Promise<void>((resolve) => {
        void group.clock.sleep(100).then(() => work.stop().then(() => resolve()))
      })
      hasEnded = true
    })
    await group.advance(62_000)

    expect([hasEnded, app.health().works]).toEqual([true, []])
  })

  test('that awaits close() gets TIMEOUT, and the app closes', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const session = await app.session()
    let error: unknown
    begin(app, () => app.close({ timeoutMs: 100 }).catch((one: unknown) => void (error = one)))
    await group.until(() => session.state === 'closed')

    expect(String(error)).toContain('do not await close() in it')
  })
})

describe('while close() waits for it', () => {
  test('a function can use the session, values and counters, but cannot take a lock', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app, errors } = await memberOf(group)
    const value = await app.value('rate', { initial: 1 })
    const results: unknown[] = []
    app.schedule('a', { everyMs: 1_000 }, async (run) => {
      results.push('begun')
      await serve(run)
      await (await app.session()).txn().guard(run).create('/shop/report').commit()
      results.push(await app.counter('runs').add(), await value.update((rate) => rate + 1))
      await app.lock('a', () => undefined)
    })
    await group.until(() => results.length > 0)
    await app.close()

    expect(results).toEqual(['begun', 1, 2])
    expect(errors).toMatchObject([{ code: 'SESSION_CLOSED' }])
    await expect(app.session()).rejects.toMatchObject({ code: 'SESSION_CLOSED' })
  })

  test('a job that ends because of its signal reports nothing', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app, errors } = await memberOf(group)
    app.schedule('a', { everyMs: 1_000 }, ({ signal }) => group.clock.sleep(9_000, signal))
    app.schedule('b', { everyMs: 1_000 }, async ({ signal }) => {
      await serve({ signal })
      await app.counter('runs').add(1, { signal })
    })
    await group.advance(1_500)
    await app.close()

    expect(errors).toEqual([])
  })
})

test('close() resolves if the peer ends while the session closes', async () => {
  await using group = await ensemble()
  const app = await join(group.peer(1), '/shop', { clock: group.clock })
  const session = await app.session()
  const close = session.close.bind(session)
  session.close = () => {
    const closing = close()
    group.crash(1)
    return closing
  }

  await expect(app.close()).resolves.toBeUndefined()
})
