/** `locks`, with owners that use the recipes. */
import { join } from 'conclave/recipes'
import { expect, onTestFinished, test, vi } from 'vitest'
import { run } from './captured-screen.ts'
import { sharedPeer } from './shared-peer.ts'

const shared = sharedPeer()

test('locks shows owners with their tokens, who waits, and jobs', async () => {
  const { to, session } = shared()
  const servers = to.includes('://') ? to : `zk://${to}`
  await session.create('/shop')
  expect((await run(['locks', '/shop', '--to', to])).out).toMatch(/^nobody has a lock/)
  const [a, b] = await Promise.all([
    join(servers, '/shop', { id: 'worker-a' }),
    join(servers, '/shop', { id: 'worker-b' }),
  ])
  onTestFinished(async () => {
    await Promise.all([a.close(), b.close()])
  })
  await a.once('report', () => Promise.resolve())
  const held = await a.acquire('invoice')
  const waiting = b.acquire('invoice')
  const token = String(held.token)

  await vi.waitFor(async () => {
    const { out } = await run(['locks', '/shop', '--to', to])
    expect(out).toMatch(
      new RegExp(`^/shop/locks/invoice  lock  worker-a  \\S+Z +${token}  worker-b$`, 'm'),
    )
    expect(out).toMatch(/^\/shop\/once\/report  done      worker-a  /m)
  }, 60_000)
  const { out } = await run(['locks', '/shop', '--json', '--to', to])
  expect(JSON.parse(out)).toMatchObject({
    locks: [{ name: 'invoice', group: '/shop', owners: [{ name: 'worker-a', token }] }],
    jobs: [{ name: 'report', by: 'worker-a' }],
  })
  await held.release()
  await (await waiting).release()
})

test('--app tells apart the locks of two services that have the same name', async () => {
  const { to } = shared()
  const servers = to.includes('://') ? to : `zk://${to}`
  await using books = await join(servers, '/books', { id: 'bookseller' })
  await using toys = await join(servers, '/toys', { id: 'toymaker', onError: () => undefined })
  const [kept, taken] = await Promise.all([books.acquire('stock/7'), toys.acquire('stock/7')])
  const conclave = (...args: string[]): ReturnType<typeof run> => run([...args, '--to', to])

  const { out } = await conclave('locks', '--app', '/toys')
  expect([out.includes('toymaker'), out.includes('bookseller')]).toEqual([true, false])
  expect((await conclave('locks', '/books', '--app', '/toys')).notes).toContain('write locks PATH')
  expect((await conclave('unlock', 'stock/7')).notes).toContain('more than one held lock')
  expect((await conclave('unlock', 'stock/8', '--app', '/toys')).notes).toContain('no held lock')
  expect((await conclave('unlock', 'stock/7', '--app', '/toy')).notes).toContain('no service has')
  expect((await conclave('unlock', 'stock/7', '--app', '/toys')).out).toBe(
    'took /toys/locks/stock%2F7 from toymaker\n',
  )

  await vi.waitFor(() => expect(taken.signal.aborted).toBe(true), 60_000)
  expect(kept.signal.aborted).toBe(false)
  await Promise.allSettled([kept.release(), taken.release()])
})
