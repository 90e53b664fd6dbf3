/** The examples of docs/recipes/maps.md, cache.md and limiters.md. */
import { KeyvConclave } from 'conclave/keyv'
import { join } from 'conclave/recipes'
import { ensemble } from 'conclave/testing'
import { Keyv } from 'keyv'
import { expect, test } from 'vitest'

test('a login code is valid for a minute, and attempts are counted', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await join(group.peer(1), '/shop', { clock: group.clock })
  const [user, code] = ['ada', '4711']

  const codes = app.map<string>('login-codes')
  await codes.set(user, code, { ttlMs: 60_000 })
  const isValid = (await codes.get(user)) === code

  const attempts = app.map<number>('attempts', { ttlMs: 900_000 })
  const count = await attempts.increment(user)

  await group.advance(60_000)
  expect([isValid, count, await codes.has(user)]).toEqual([true, 1, false])
})

test('a page is rendered once, and then comes from a direct map', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await join(group.peer(1), '/shop', { clock: group.clock })
  const path = '/home'
  let renderCount = 0
  const render = (name: string): Promise<string> => Promise.resolve(`${name} ${(renderCount += 1)}`)

  const pages = app.map<string>('pages', { direct: true, ttlMs: 600_000 })

  const page = await pages.getOrSet(path, () => render(path))
  await pages.delete(path) // after the page has changed

  const load = (): Promise<string> => pages.getOrSet(path, () => render(path))
  expect([page, await load(), await load()]).toEqual(['/home 1', '/home 2', '/home 2'])
})

test('Keyv stores in a map', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await join(group.peer(1), '/shop', { clock: group.clock })

  const keyv = new Keyv({
    store: new KeyvConclave(app, 'cache', { direct: true }),
    namespace: 'users',
  })
  await keyv.set('ada', { plan: 'pro' }, 600_000)

  expect(await keyv.get('ada')).toEqual({ plan: 'pro' })
  expect(await app.stores()).toMatchObject([{ name: 'cache/users', keyCount: 1 }])
})

test('a limiter refuses requests, and paces calls', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await join(group.peer(1), '/shop', { clock: group.clock })
  const [ip, signal] = ['10.0.0.7', new AbortController().signal]
  const refusals: number[] = []
  const refuse = (ms: number): number => refusals.push(ms)
  await app.limiter('search', { limit: 100, perMs: 60_000 }).take(ip, { cost: 100 })

  const searches = app.limiter('search', { limit: 100, perMs: 60_000 })
  const { isAllowed, retryAfterMs } = await searches.take(ip)
  if (!isAllowed) refuse(retryAfterMs)

  const mails = app.limiter('mail-provider', { limit: 50, perMs: 1_000 })
  await mails.wait('account', { cost: 10, signal })

  expect(refusals).toEqual([expect.closeTo(60_000, -3)])
  expect((await mails.take('account')).remaining).toBe(39)
})
