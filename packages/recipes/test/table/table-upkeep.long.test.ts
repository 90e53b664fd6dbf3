/** The sweeper and the counting of keys read only entries that can have expired. Times are virtual. */
import { inspect } from 'node:util'
import { earliestExpiryAfter, formatBounds, parseBounds } from '@conclave/core/internal'
import type { Session } from 'conclave'
import { join } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from '@conclave/testing'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'

const hourMs = 3_600_000

/** Returns a function that tells how many entries the session has read since its last call. */
function countReads(session: Session): () => number {
  const paths: string[] = []
  const find = session.find.bind(session)
  session.find = (path, options) => {
    if (path.includes('/keys/')) paths.push(path)
    return find(path, options)
  }
  return () => paths.splice(0).length
}

async function filled(group: TestEnsemble, ttlOf: (at: number) => number) {
  const app = await join(group.peer(1), '/shop', { clock: group.clock })
  const map = app.map('m')
  await Promise.all(
    Array.from({ length: 600 }, (_, at) => map.set(`k${at}`, at, { ttlMs: ttlOf(at) })),
  )
  const session = await app.session()
  const storedCount = async () => (await app.stores())[0]?.keyCount
  return { map, session, storedCount, readCount: countReads(session) }
}

test('while nothing expires, the sweeper, count and keys read no entry', async () => {
  await using group = await ensemble({ peers: 1 })
  const { map, readCount } = await filled(group, () => hourMs)
  await group.advance(35_000)

  expect([await map.count({}), (await map.keys({})).length, readCount()]).toEqual([600, 600, 0])
  await map.clear()
  expect(readCount(), 'the leader finds the size of a deleted entry').toBe(0)
})

test('after one scan the sweeper reads only what is due, and still finds a later write', async () => {
  await using group = await ensemble({ peers: 1 })
  const { map, readCount, storedCount } = await filled(
    group,
    (at) => [1_000, 15_000][at] ?? hourMs + at,
  )
  await group.advance(2_000)
  expect(await map.count({})).toBe(599)
  readCount()
  await group.advance(40_000)
  expect(await storedCount()).toBe(598)
  expect(readCount(), 'a batch can read an entry twice').toBeLessThanOrEqual(4)

  await map.set('k599', 0, { ttlMs: 1_000 })
  await group.advance(35_000)
  expect(await storedCount()).toBe(597)
})

test('entries beyond the index are swept too', async () => {
  await using group = await ensemble({ peers: 1 })
  const { storedCount } = await filled(group, (at) => (at === 0 ? 1_000 : 12_000 + at))
  await group.advance(45_000)

  expect(await storedCount()).toBe(0)
})

test('the bounds of a receipt never promise a later expiry than a write has', async () => {
  await fc.assert(
    fc.property(fc.array(fc.nat(1_000), { maxLength: 30, size: 'max' }), (expiries) => {
      const receiptOf = (text: string, mzxid: number) =>
        ({ data: Buffer.from(text), stat: { mzxid } }) as never
      let receipt = receiptOf('', 0)
      for (const [at, ms] of expiries.entries()) {
        const bounds = [...parseBounds(receipt), { zxid: Infinity, expiresMs: ms + 200 * at }]
        receipt = receiptOf(`0 0 0 0 ${formatBounds(bounds, 200 * at)}`, at + 1)
      }
      return expiries.every((ms, at) => earliestExpiryAfter([receipt], at) <= ms + 200 * at)
    }),
    { seed: 1 },
  )
})

test('an error of the ensemble does not show the key', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await join(group.peer(1), '/shop', { clock: group.clock })
  const [map, session] = [app.map('m'), await app.session()]
  await map.set('a-credential', 1)
  const [bucket = ''] = await session.children('/shop/maps/m/keys')
  await session.setAcl(`/shop/maps/m/keys/${bucket}/a-credential`, [
    { scheme: 'world', id: 'anyone', permissions: 'a' },
  ])

  for (const call of [
    () => map.get('a-credential'),
    () => map.get('a-credential', { read: 'linearizable' }),
    () => map.set('a-credential', 2),
    () => map.entries().next(),
  ]) {
    const shown = inspect(await call().catch((error: unknown) => error), { depth: 9 })
    expect(shown).toContain('NO_AUTH')
    expect(shown).not.toContain('a-credential')
  }
})
