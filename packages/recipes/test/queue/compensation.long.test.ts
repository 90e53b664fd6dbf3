/** What happens to the other calls and the children of a job that has compensated and failed, also after a retry by hand. */
import { ensemble } from '@conclave/testing'
import type { QueueJob, StepOptions } from 'conclave/recipes'
import { expect, test } from 'vitest'
import { memberOf } from '../members-of.ts'
import { fail, familiesOf, numbered } from './helpers.ts'

const day = { timeoutMs: 86_400_000 }
const once = { retry: { attempts: 1 } }

async function shop() {
  const group = await ensemble({ peers: 1 })
  const { app, errors } = await memberOf(group)
  const seen: string[] = []
  const world = { isDown: true }
  return {
    group,
    app,
    errors,
    seen,
    world,
    orders: app.queue('q'),
    parcels: app.queue('parcels'),
    act: (job: QueueJob, name: string) => job.step(name, () => void seen.push(name)),
    /** Like `act`, but fails while the world is down. */
    tryTo: (job: QueueJob, name: string, options: StepOptions = once) =>
      job.step(name, () => (world.isDown ? fail('down') : seen.push(name)), options),
    [Symbol.asyncDispose]: () => group[Symbol.asyncDispose](),
  }
}

const siblings = ['failed step', 'retrying step', 'sleep', 'child'] as const
const cases = siblings.flatMap((sibling) =>
  ['cancel', 'error'].flatMap((cause) =>
    ['works', 'fails'].map((refund) => ({ sibling, cause, refund })),
  ),
)

test.each(cases)(
  'no $sibling ships after a $cause, a refund that $refund, and a retry',
  async ({ sibling, cause, refund }) => {
    await using it = await shop()
    const { group, orders, parcels, act, tryTo } = it
    const shipLater = (job: QueueJob) => job.sleep('pack', 30_000).then(() => act(job, 'ship'))
    const ship = {
      'failed step': (job: QueueJob) => tryTo(job, 'ship'),
      'retrying step': (job: QueueJob) =>
        tryTo(job, 'ship', { retry: { attempts: 9, backoffMs: 20_000 } }),
      sleep: shipLater,
      child: (job: QueueJob) => job.run('ship', parcels, 1),
    }[sibling]
    parcels.work(shipLater)
    orders.work(async (job) => {
      const other = () =>
        cause === 'cancel' ? job.waitFor('paid', day) : job.step('check', () => fail('no'), once)
      try {
        await Promise.all([other(), ship(job)])
      } catch (error) {
        await job.step('think', () => group.clock.sleep(1_000))
        await (refund === 'works' ? act : tryTo)(job, 'refund')
        throw error
      }
    })
    await orders.add(1, { id: 'x' })
    await group.advance(3_000)
    if (cause === 'cancel') await orders.cancel('x')
    await group.advance(60_000)
    it.world.isDown = false
    expect(await orders.retry('x')).toBe(true)
    await group.advance(60_000)
    expect([it.seen, (await orders.get('x'))?.state]).toEqual([['refund'], 'failed'])
  },
)

test('a retry continues a branch that has nothing to do with the caught error', async () => {
  await using it = await shop()
  const { group, orders, act, tryTo } = it
  orders.work((job) =>
    Promise.all([
      job.step('mail', () => fail('no'), once).catch(() => tryTo(job, 'text')),
      job.sleep('pack', 30_000).then(() => act(job, 'ship')),
    ]),
  )
  await orders.add(1, { id: 'x' })
  await group.advance(3_000)
  it.world.isDown = false
  await orders.retry('x')
  await group.advance(60_000)
  expect([it.seen, await orders.get('x')]).toEqual([['text', 'ship'], undefined])
})

test('a plain cancellation of a race is not reported', async () => {
  await using it = await shop()
  it.orders.work(async (job) => {
    try {
      await Promise.race([job.waitFor('approved', day), job.sleep('nap', 3_600_000)])
    } catch (error) {
      await it.act(job, 'refund')
      throw error
    }
  })
  await it.orders.add(1, { id: 'x' })
  await it.group.advance(1_000)
  await it.orders.cancel('x')
  await it.group.advance(1_000)
  expect([it.seen, it.errors]).toEqual([['refund'], []])
})

test('a failed parent cancels its children, and each retry continues them where they were', async () => {
  await using it = await shop()
  const { group, orders, parcels, seen } = it
  const results: unknown[] = []
  parcels.work(async (job) => {
    const number = job.data as number
    await it.act(job, `label ${number}`)
    await job.sleep('pack', number % 2 === 0 ? 0 : 100_000)
    await it.act(job, `ship ${number}`)
    return number
  })
  const jobs = [...numbered(4), { data: 4, delayMs: 20_000 }]
  orders.work(async (job) => {
    const invoice = job.sleep('nap', 1_000).then(async () => {
      await job.step(
        'invoice',
        () => group.clock.sleep(1_000).then(() => it.world.isDown && fail('down')),
        once,
      )
    })
    const [outcomes] = await Promise.all([job.runAll('ship', parcels, jobs), invoice])
    results.push(...outcomes.map((one) => one.status === 'fulfilled' && one.value))
  })
  await orders.add(1, { id: 'x' })
  await group.advance(30_000)
  await orders.retry('x')
  await group.advance(200_000)
  expect(seen.filter((one) => one.startsWith('ship'))).toEqual(['ship 0', 'ship 2'])
  // This retry is cancelled before it runs.
  await orders.pause()
  await orders.retry('x')
  await orders.cancel('x')
  await orders.resume()
  await group.advance(5_000)
  it.world.isDown = false
  await orders.retry('x')
  await group.advance(200_000)
  expect([results, seen.length, new Set(seen).size]).toEqual([[0, 1, 2, 3, 4], 10, 10])
  expect(await familiesOf(it.app)).toEqual([])
})

test('a child with the key of its grandparent is refused', async () => {
  await using it = await shop()
  it.parcels.work((job) => job.run('back', it.orders, 1, { key: 'k' }))
  it.orders.work((job) => job.run('ship', it.parcels, 1))
  await expect(it.orders.run(0, { key: 'k' })).rejects.toThrow(
    'the key of its parent or of an ancestor',
  )
})
