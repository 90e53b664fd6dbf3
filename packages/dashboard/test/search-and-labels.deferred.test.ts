/** What the dashboard's search finds, and what its labels say. */
import { dashboard } from '@conclave/dashboard'
import { join } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from '@conclave/testing'
import { expect, test, vi } from 'vitest'

const ignore = (): void => undefined

async function shopOf(group: TestEnsemble) {
  const app = await join(group.peer(1), '/shop', { clock: group.clock, onError: ignore })
  // New pages have no cached overview.
  const htmlOf = async (query: Record<string, string> = {}): Promise<string> => {
    const pages = dashboard(group.peer(1), { authorize: () => true })
    const search = new URLSearchParams({ ...query, part: 'main' })
    return (await pages.fetch(new Request(`http://here/?${String(search)}`))).text()
  }
  const textOf = async (query?: Record<string, string>): Promise<string> =>
    (await htmlOf(query)).replace(/<[^>]*>/g, ' ').replace(/\s+/g, ' ')
  return { app, htmlOf, textOf }
}

test('the search finds a whole key of a map, and a part of the key of a stored schedule', async () => {
  await using group = await ensemble({ peers: 1, realTime: true })
  const { app, textOf } = await shopOf(group)
  const reports = app.schedules('reports', ignore)
  const numbers = Array.from({ length: 300 }, (_, at) => at)
  await Promise.all(numbers.map((at) => app.map('codes').set(`user/${at}/token`, 'a-secret')))
  await Promise.all(
    numbers.slice(0, 60).map((at) => reports.set(`Tenant/${at}`, { everyMs: 90_000 })),
  )

  expect(await textOf({ find: 'user/277/token' })).toContain('user/277/token /shop · map codes')
  expect(await textOf({ find: 'user/277' })).not.toContain('token')
  expect(await textOf({ find: 'tenant/57' })).toContain(
    'Tenant/57 /shop · stored schedules reports',
  )
  expect(await textOf({ plans: '/shop/schedules/reports', key: 'Tenant/57' })).toContain(
    'every 90 s',
  )
})

test('the search finds a key of a direct map, and says when it leaves keys out', async () => {
  await using group = await ensemble({ peers: 1, realTime: true })
  const { app, textOf } = await shopOf(group)
  const reports = app.schedules('reports', ignore)
  await app.map('pages', { direct: true }).set('/a/😀', 'text')
  await Promise.all(Array.from({ length: 26 }, (_, at) => reports.set(`tenant/${at}`, '@yearly')))

  expect(await textOf({ find: '/a/😀' })).toContain('/a/😀 /shop · map pages')
  expect(await textOf({ find: 'tenant/' })).toContain('More keys match')
  await reports.delete('tenant/0')
  expect(await textOf({ find: 'tenant/' })).not.toContain('More keys match')
})

test('names are shown as they were given, and the buckets of schedules are not', async () => {
  await using group = await ensemble({ peers: 1, realTime: true })
  const { app, htmlOf, textOf } = await shopOf(group)
  const name = 'eu/100% 😀'
  await app.acquire(name)
  await app.map(name).set('a', 1)
  await app.schedule(name, '@yearly', ignore).runNow()
  await app.schedules(name, ignore).set(name, '@yearly')
  app.partitions(name, { count: 1 }, () => group.clock.sleep(1e6))
  await vi.waitFor(async () => expect(await textOf()).toContain('1 partition'))
  const links = [...(await htmlOf()).matchAll(/href="\?([^"]+)"/g)].map(([, search = '']) =>
    Object.fromEntries(new URLSearchParams(search.replaceAll('&amp;', '&'))),
  )
  const plans = links.find((query) => 'plans' in query)

  expect(links.length).toBeGreaterThan(4)
  for (const query of [{}, ...links, { ...plans, key: name }, { znode: '/shop/locks' }])
    expect(await textOf(query), JSON.stringify(query)).not.toMatch(/%2F|%25|%F0|buckets/)
})

test('the tree does not decode a name that no recipe has encoded', async () => {
  await using group = await ensemble({ peers: 1, realTime: true })
  const { textOf } = await shopOf(group)
  await using session = await group.peer(1).session()
  await session.create('/a%20b', new Uint8Array())

  expect(await textOf({ znode: '/' })).toContain(' a%20b ')
  expect(await textOf({ znode: '/a%20b' })).toContain('root a%20b ')
})

test('a map names expired keys and the end of its pages, and hides only what looks like a session', async () => {
  await using group = await ensemble({ peers: 1, realTime: true, startsAt: Date.now() - 3_600_000 })
  const { app, textOf } = await shopOf(group)
  const znode = '/shop/maps/pages'
  // By the clock of the dashboard, this minute has passed.
  await app.map('pages').set('/account', '{"page":{"session":{}}}', { ttlMs: 60_000 })

  expect(await textOf({ znode })).toMatch(/\/acc… expired at/)
  expect(await textOf({ znode, key: '/account' })).toContain('has no key')
  expect(await textOf({ znode, from: '9999-0' })).toContain('There are no further keys. ← First')
})

test('all waiters of a lock can be read, and so can a thrown object', async () => {
  await using group = await ensemble({ peers: 1, realTime: true })
  const { app, textOf } = await shopOf(group)
  await app.acquire('a')
  for (let at = 1; at <= 8; at += 1) {
    const other = await join(group.peer(1), '/shop', { clock: group.clock, id: `web-${at}` })
    other.lock('a', ignore).catch(ignore)
  }
  const thrown: unknown = { status: 402, reason: 'unpaid' }
  await app
    .schedule('bill', '@yearly', () => {
      throw thrown
    })
    .runNow()

  await vi.waitFor(async () => {
    const text = await textOf()
    expect(text).toMatch(/and 3 more web-6, web-7, web-8/)
    expect(text).toContain('unpaid')
  })
})

test('the headline names a replica that was killed in its first minute, also after its removal', async () => {
  await using group = await ensemble({ peers: 2, bucket: true, startsAt: Date.now() })
  const { htmlOf } = await shopOf(group)
  group.crash(2)
  await group.until(() => group.peer(1).status().members.length === 1)

  expect(await htmlOf()).toMatch(/<h1 class="warning">.*Peer \d+ has stopped answering/s)
})
