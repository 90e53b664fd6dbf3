/** C12: with `read: 'local'`, a read sees every save that has been answered. Times are virtual. */
import { join } from 'conclave/recipes'
import { expressSessionStore, type ExpressSessionStore } from 'conclave/stores'
import { ensemble, type TestEnsemble } from 'conclave/testing'
import session from 'express-session'
import { expect, test } from 'vitest'

interface Data {
  cookie: object
  visits: number
}
type Store = ExpressSessionStore<Data> & session.Store

const visitsOf = (visits: number): Data => ({ cookie: {}, visits })

/** Returns a store on each peer, the leader's first. All have saved and read the session `id`. */
async function storesOf(group: TestEnsemble, hasPeer = true) {
  const { leader, clock } = group
  const peers = [leader!, ...group.peers.filter((peer) => peer !== leader)]
  const stores: Store[] = []
  for (const peer of peers) {
    const source = hasPeer ? peer : () => peer.session()
    const app = await join(source, '/shop', { clock, onError: () => undefined })
    stores.push(expressSessionStore(session, app, 'sessions', { read: 'local' }) as Store)
    await stores.at(-1)!.set('id', visitsOf(0))
  }
  await group.advance(1_000)
  for (const store of stores) await store.get('id')
  return { stores, lastId: peers.at(-1)!.id }
}

async function durationOf(group: TestEnsemble, work: Promise<unknown>): Promise<number> {
  const fromMs = group.nowMs
  await work
  return group.nowMs - fromMs
}

test.each([
  [2, true],
  [2, false],
  [3, true],
  [5, true],
])(
  'each of %i replicas reads the last save and the logout, with a peer: %s',
  async (peers, own) => {
    await using group = await ensemble({ peers })
    const { stores } = await storesOf(group, own)
    const readAll = (): Promise<unknown[]> =>
      Promise.all(
        stores.map((store) => new Promise((done) => store.get('id', (_, it) => done(it)))),
      )
    for (let visits = 1; visits <= 20; visits += 1) {
      await stores[visits % peers]!.set('id', visitsOf(visits))
      expect(await readAll()).toEqual(stores.map(() => visitsOf(visits)))
    }
    await stores[0]!.destroy('id')

    expect(await readAll()).toEqual(stores.map(() => null))
  },
)

test.each([
  ['save on the leader', 0, (store: Store) => store.set('id', visitsOf(1))],
  ['save on a follower', 1, (store: Store) => store.set('id', visitsOf(1))],
  ['logout', 1, (store: Store) => store.destroy('id')],
  ['clear', 1, (store: Store) => store.clear()],
])('a %s waits for a third replica that is 200 ms late', async (_, at, write) => {
  await using group = await ensemble()
  const { stores, lastId } = await storesOf(group)
  group.pause(lastId)
  const writing = durationOf(group, write(stores[at]!))
  await group.advance(200)
  group.resume(lastId)

  expect(await writing).toBeGreaterThanOrEqual(200)
  expect(await stores[2]!.get('id')).not.toEqual(visitsOf(0))
})

test.each([0, 1])('a frozen replica delays only the first save of replica %i', async (at) => {
  await using group = await ensemble()
  const { stores, lastId } = await storesOf(group)
  const save = (): Promise<number> => durationOf(group, stores[at]!.set('id', visitsOf(1)))
  group.pause(lastId)
  expect(await save()).toBeLessThan(700)
  expect(await save()).toBeLessThan(20)

  group.resume(lastId)
  await group.advance(11_000)
  group.pause(lastId)
  expect(await save()).toBeGreaterThan(350)
})

test('a write that is never committed delays one read, by a second', async () => {
  await using group = await ensemble({ peers: 2 })
  const { stores, lastId } = await storesOf(group)
  const app = await join(group.leader!, '/shop', { clock: group.clock, onError: () => undefined })
  const map = app.map<string>('sessions')
  await map.set('other', '{}')
  group.pause(lastId)
  map.delete('id').catch(() => undefined)
  await group.advance(10)

  expect(await durationOf(group, stores[0]!.get('id'))).toBe(1_000)
  expect(await durationOf(group, stores[0]!.get('id'))).toBe(0)
  expect(await stores[0]!.get('id')).toEqual(visitsOf(0))
  group.resume(lastId)
})
