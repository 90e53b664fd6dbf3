/** Random trees are equal after a backup and a restore, and the sessions of the old ensemble have ended. */
import { join } from 'node:path'
import { connect, type Mode, type Session } from 'conclave'
import { restore } from 'conclave/backup'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { rejectionOf } from '../local/scripted-host.ts'
import { freePorts, openPeer, temporaryFolder } from '../workspace.ts'
import { backupOf, streamOf, treeOf } from './trees.ts'

const alone = { id: 1, ensemble: 'standalone', thread: 'inline' } as const

const name = fc.constantFrom('a', 'b', 'ü', ' ', '...', '%2F', 'zookeeper_limits')
const path = fc.array(name, { minLength: 1, maxLength: 3 }).map((names) => `/${names.join('/')}`)
const data = fc.uint8Array({ maxLength: 300 })
const permissions = fc.constantFrom('all', 'r', 'rwcda', 'ra')
const acl = permissions.map((granted) => [{ permissions: granted, scheme: 'world', id: 'anyone' }])
const mode = fc.constantFrom<Mode>('persistent', 'container', { ttlMs: 3_600_000 })
const count = fc.integer({ min: 100, max: 10_000 })

type Act = (session: Session) => Promise<unknown>
const act: fc.Arbitrary<Act> = fc.oneof(
  fc.record({ path, data, mode, sequential: fc.boolean() }).map(
    ({ path, data, ...options }): Act =>
      (session) =>
        session.create(path, data, options),
  ),
  fc.record({ path, data }).map(
    ({ path, data }): Act =>
      (session) =>
        session.set(path, data),
  ),
  fc.record({ path, acl }).map(
    ({ path, acl }): Act =>
      (session) =>
        session.setAcl(path, acl),
  ),
  fc.record({ path, count }).map(
    ({ path, count }): Act =>
      (session) =>
        session.setQuota(path, { hard: { count }, soft: { bytes: count * 300 } }),
  ),
  path.map(
    (path): Act =>
      (session) =>
        session.delete(path),
  ),
)

function numberOf({ path }: { readonly path: string }): number {
  return Number(path.slice(-10))
}

test('a random tree is the same after a backup and a restore, with its counters', async () => {
  const folder = await temporaryFolder()
  let run = 0
  const sizes: number[] = []
  const roundTrip = fc.property(fc.array(act, { minLength: 50, maxLength: 200 }), async (acts) => {
    run += 1
    const old = await openPeer({ ...alone, dir: join(folder, `old-${run}`) })
    const writer = await old.session({ superuser: true })
    // Many are refused, for example because there is no such znode.
    await Promise.allSettled(acts.map((one) => one(writer)))
    const last = numberOf(await writer.create('/n-', '', { sequential: true }))
    await writer.close()
    const before = await treeOf(await old.session({ readOnly: true, superuser: true }))
    const backup = await backupOf(old)
    await old.close()

    const dir = join(folder, `new-${run}`)
    await restore(streamOf(backup), { id: 1, dir, ensemble: 'standalone' })
    const restored = await openPeer({ ...alone, dir })
    await restored.ready()
    expect(await treeOf(await restored.session({ readOnly: true, superuser: true }))).toEqual(
      before,
    )
    const next = await (await restored.session()).create('/n-', '', { sequential: true })
    expect(numberOf(next)).toBe(last + 1)
    await restored.close()
    sizes.push(before.size)
  })
  await fc.assert(roundTrip, { numRuns: 6 })
  expect(Math.max(...sizes)).toBeGreaterThan(15)
})

test('a client of the old ensemble learns from the restored one that its session has expired', async () => {
  const folder = await temporaryFolder()
  const [port = 0] = await freePorts(1)
  const zookeeper = { port, host: '127.0.0.1' }
  const old = await openPeer({ ...alone, dir: join(folder, 'old'), zookeeper })
  const client = await connect(`zk://127.0.0.1:${port}`, { sessionTimeoutMs: 60_000 })
  await client.create('/lock', '', { mode: 'ephemeral' })
  const backup = await backupOf(old)
  await old.close()

  const dir = join(folder, 'new')
  await restore(streamOf(backup), { id: 1, dir, ensemble: 'standalone' })
  const restored = await openPeer({ ...alone, dir, zookeeper })
  await restored.ready()
  await expect.poll(() => client.state, { timeout: 60_000 }).toBe('expired')
  expect(await rejectionOf(client.get('/'))).toMatchObject({ code: 'SESSION_EXPIRED' })
  expect(await (await restored.session()).exists('/lock')).toBeUndefined()
})
