/** The session stores with crawlers, many sessions, and odd cookies. */
import { join } from 'conclave/recipes'
import {
  destroySessions,
  expressSessionStore,
  type ExpressSessionStore,
  type SessionStoreOptions,
} from 'conclave/stores'
import { ensemble, type TestEnsemble } from 'conclave/testing'
import session from 'express-session'
import { expect, test, vi } from 'vitest'

interface Data {
  cookie: { expires?: Date | number }
  user?: string
  token?: string
}
type Store = ExpressSessionStore<Data> & session.Store

const guarded = { isLoggedIn: ({ user }: Data) => user !== undefined } as const
const idsOf = (prefix: string, count: number): string[] =>
  Array.from({ length: count }, (_, at) => `${prefix}-${at}`)

async function storeOf(group: TestEnsemble, options?: SessionStoreOptions): Promise<Store> {
  const app = await join(group.peer(1), '/shop', { clock: group.clock, onError: () => undefined })
  return expressSessionStore(session, app, 'sessions', options) as Store
}

const logIn = (store: Store, ids: string[]): Promise<unknown> =>
  Promise.all(ids.map((user) => store.set(user, { cookie: {}, user })))

async function crawl(store: Store, roundCount: number): Promise<void> {
  for (const round of idsOf('crawler', roundCount))
    await Promise.all(idsOf(round, 5).map((token) => store.set(token, { cookie: {}, token })))
}

async function userCountOf(store: Store): Promise<number> {
  return (await store.all()).filter(({ user }) => user !== undefined).length
}

test.each([
  [{ maxKeys: 30, evict: false }, 10],
  [{ maxKeys: 30, evict: true }, 10],
  [{ maxBytes: 2_000, evict: false }, 10],
  [{ maxKeys: 300, evict: false }, 290],
])('a crawler ends no login and prevents none, with %j and %i users', async (limits, count) => {
  await using group = await ensemble({ peers: 1 })
  const store = await storeOf(group, { ...guarded, ...limits })
  await logIn(store, idsOf('user', count))
  await crawl(store, 8)
  await logIn(store, ['late'])

  expect(await userCountOf(store)).toBe(count + 1)
  expect(await store.length()).toBeLessThan(count + 40)
})

test('a store that is full of users refuses a new session, and with evict ends one for all visitors', async () => {
  await using group = await ensemble({ peers: 1 })
  const store = await storeOf(group, { ...guarded, maxKeys: 10 })
  await logIn(store, idsOf('user', 10))
  await expect(logIn(store, ['late'])).rejects.toMatchObject({ code: 'LIMIT_EXCEEDED' })
  expect(await userCountOf(store)).toBe(10)

  const evicting = await storeOf(group, { ...guarded, maxKeys: 10, evict: true })
  for (const token of idsOf('visitor', 5)) await evicting.set(token, { cookie: {}, token })
  expect(await userCountOf(store)).toBe(9)
})

test('a large session in an evicting store of users does not cost a search for each victim', async () => {
  await using group = await ensemble({ peers: 1 })
  const isLoggedIn = vi.fn(guarded.isLoggedIn)
  const store = await storeOf(group, { ...guarded, isLoggedIn, maxBytes: 4_000, evict: true })
  await logIn(store, idsOf('user', 100))
  const count = await store.length()
  isLoggedIn.mockClear()
  await store.set('large', { cookie: {}, user: 'ada', token: 'x'.repeat(2_000) })

  expect(await store.length()).toBeLessThan(count - 20)
  expect(isLoggedIn.mock.calls.length).toBeLessThan(5 * count)
})

test('a session that was first saved as expired is stored by its next save', async () => {
  await using group = await ensemble({ peers: 1 })
  const store = await storeOf(group)
  const data: Data = { cookie: { expires: 600_000 }, user: 'ada' }
  await store.set('id', data)
  expect(await store.get('id')).toBeNull()
  data.cookie.expires = new Date(Date.now() + 600_000)
  await store.set('id', data)

  expect(await store.get('id')).toMatchObject({ user: 'ada' })
})

test('destroySessions ends more sessions than one of its batches has', async () => {
  await using group = await ensemble({ peers: 1 })
  const store = await storeOf(group, { read: 'local', hashKeys: true })
  await logIn(store, [...idsOf('ada', 260), 'bob'])

  expect(await destroySessions(store, ({ user }: Data) => user !== 'bob')).toBe(260)
  expect([await store.length(), await store.get('ada-0')]).toEqual([1, null])
})

test('destroySessions refuses wrong arguments, and ends nothing', async () => {
  await using group = await ensemble({ peers: 1 })
  const store = await storeOf(group)
  await logIn(store, ['ada'])
  const later = (): never => Promise.resolve(false) as never

  await expect(destroySessions({}, Boolean)).rejects.toThrow('a store of conclave/stores')
  await expect(destroySessions(store, 'ada' as never)).rejects.toThrow('expected a function')
  await expect(destroySessions(store, later)).rejects.toThrow('returns a boolean at once')
  await expect(destroySessions(store, Boolean, { except: 'ada' as never })).rejects.toThrow(
    'expected request.session',
  )
  expect(await store.length()).toBe(1)
})

test.each([{}, { flash: {} }, { __fastifySessionMetadata: { generation: 'a' } }])(
  'without options, sessions that have only %j make room for a login, and no others do',
  async (empty) => {
    await using group = await ensemble({ peers: 1 })
    const store = await storeOf(group, { maxKeys: 20 })
    await logIn(store, idsOf('user', 5))
    await crawl(store, 1)
    for (const id of idsOf('probe', 30)) await store.set(id, { cookie: {}, ...empty })
    await logIn(store, idsOf('late', 10))

    expect(await userCountOf(store)).toBe(15)
    expect((await store.all()).filter(({ token }) => token !== undefined)).toHaveLength(5)
    await expect(logIn(store, ['last'])).rejects.toMatchObject({ code: 'LIMIT_EXCEEDED' })
  },
)
