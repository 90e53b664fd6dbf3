/** The dashboard's page of a map, and a recovery as the other replicas show it. */
import { dashboard } from '@conclave/dashboard'
import { join } from 'conclave/recipes'
import { fastifySessionStore } from '@conclave/adapters/stores'
import { ensemble } from '@conclave/testing'
import { expect, test, vi } from 'vitest'
import { LocalBackend } from '../../conclave/src/peer/local-backend.ts'
import { newService } from '../../conclave/test/client/service.ts'
import { patience } from '../../conclave/test/discovery/replicas.ts'

async function pageOf(pages: ReturnType<typeof dashboard>, query: string): Promise<string> {
  return (await pages.fetch(new Request(`http://here/?part=main&${query}`))).text()
}

test('a map shows each of its keys once, with its expiry and without its value', async () => {
  await using group = await ensemble({ peers: 1, realTime: true, startsAt: Date.now() })
  const map = (await join(group.peer(1), '/shop', { clock: group.clock })).map('codes')
  const keys = Array.from({ length: 120 }, (_, at) => `user/${at}/${'a-token'.repeat(4)}`)
  await Promise.all(keys.map((key, at) => map.set(key, 'a-secret', { ttlMs: at ? 1e6 : Infinity })))
  const pages = dashboard(group.peer(1), { authorize: () => true })
  const first = await pageOf(pages, 'znode=/shop/maps/codes')
  const both =
    first + (await pageOf(pages, `znode=/shop/maps/codes&${/from=[\d-]+/.exec(first)?.[0]}`))

  expect(both.match(/user\/[^<\s]*/g)?.sort()).toEqual(
    keys.map((key) => `${key.slice(0, 12)}…`).sort(),
  )
  expect([both.match(/"Expires">\s*<time/g)?.length, both.match(/never/g)?.length]).toEqual([
    119, 1,
  ])
  expect(both).not.toContain('a-secret')
})

test('no page shows the id or the data of a session', async () => {
  await using group = await ensemble({ peers: 1, realTime: true })
  const app = await join(group.peer(1), '/shop', { clock: group.clock })
  const session = { cookie: {}, user: 'lovelace' }
  await new Promise((done) => fastifySessionStore(app, 'web').set('a-credential', session, done))
  const keys = '/shop/maps/web/keys'
  const [bucket] = await (await app.session()).children(keys)
  const pages = dashboard(group.peer(1), { authorize: () => true })

  for (const path of [
    '/shop/maps/web',
    keys,
    `${keys}/${bucket}`,
    `${keys}/${bucket}/a-credential`,
  ]) {
    const page = await pageOf(pages, `znode=${path}`)
    expect(page).toContain('a session')
    expect(page).not.toMatch(/a-credential|lovelace/)
  }
})

test('a direct map is listed as one, and its page hides the end of its keys', async () => {
  await using group = await ensemble({ peers: 1, realTime: true })
  const app = await join(group.peer(1), '/shop', { clock: group.clock })
  await app.map('pages', { direct: true }).set('reset:a-credential', 'a page')
  const pages = dashboard(group.peer(1), { authorize: () => true })

  expect(await pageOf(pages, '')).toMatch(/direct-map[^]*bytes without values/)
  const page = await pageOf(pages, 'znode=/shop/direct-maps/pages/keys')
  expect([page.includes('reset:a-c…'), page.includes('a-credential')]).toEqual([true, false])
})

test("an application's own znodes keep their pages, even if they are named like a map", async () => {
  await using group = await ensemble({ peers: 1, realTime: true })
  const session = await group.peer(1).session()
  for (const path of ['/maps', '/maps/castle', '/maps/castle/keys', '/maps/castle/keys/1'])
    await session.create(path, 'a-drawbridge')

  expect(
    await pageOf(dashboard(group.peer(1), { authorize: () => true }), 'znode=/maps/castle'),
  ).toContain('a-drawbridge')
})

test('a recovery is shown by the other replicas, also after its own has left', async () => {
  const service = await newService({ thread: 'inline' })
  using status = vi.spyOn(LocalBackend.prototype, 'status')
  const recovered = await service.add()
  recovered.status()
  const backend = status.mock.contexts[0] as LocalBackend
  backend.lastRestart = { atMs: Date.now(), message: 'writes after zxid 1:5 may be lost' }
  const other = await service.add()
  await vi.waitFor(
    () => expect(other.status().reportedRestart).toEqual(backend.lastRestart),
    patience,
  )
  await recovered.close()
  const pages = dashboard(await service.add(), { authorize: () => true })

  await vi.waitFor(async () => {
    expect(await pageOf(pages, '')).toContain('Another replica reports: writes after zxid 1:5')
  }, patience)
})
