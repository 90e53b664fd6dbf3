/** A shared storage that is slow or down: writes progress at any latency below the lease, and every replica knows of an outage. */
import { describe, expect, test } from 'vitest'
import type { Pod } from '../recovery/service.ts'
import { deployed, onDatabase } from './steps.ts'

const outagesOf = ({ replica }: Pod) => replica.peer.status().backup?.outages

test.each([
  ['a database', onDatabase, 2_200],
  ['a database', onDatabase, 4_000],
  ['a database', onDatabase, 7_000],
  ['a bucket', deployed, 7_000],
])('on %s, renewals and appends take turns (%#)', async (_, deploy, requestMs) => {
  const { world, bucket, pods } = await deploy(2)
  const session = await pods[1]!.replica.peer.session()
  bucket.delayMsOf = (_pod, key) => (key === 'head' && !bucket.database ? 1_000 : requestMs)
  bucket.delaysOnlyWrites = true
  await world.advance(45_000)
  const [counter, sinceMs] = [bucket.head!.counter, world.nowMs]
  for (let count = 0; count < 3; count += 1)
    await session.create('/slow-', '', { sequential: true, timeoutMs: 60_000 })

  expect(world.nowMs - sinceMs).toBeLessThan(3 * 4 * requestMs)
  expect(bucket.head!.counter).toBeGreaterThan(counter)
})

test('a write that has waited for the lease goes before the next renewal', async () => {
  const { world, bucket, pods } = await onDatabase(1)
  const session = await pods[0]!.replica.peer.session()
  world.isWriting = false
  bucket.delayMsOf = () => 6_000
  bucket.delaysOnlyWrites = true
  await world.advance(45_000)
  const create = () => session.create('/slow-', '', { sequential: true, timeoutMs: 60_000 })
  await create()
  const sinceMs = world.nowMs
  for (let count = 0; count < 3; count += 1) await create()

  // One renewal and one append for each.
  expect(world.nowMs - sinceMs).toBeLessThan(3 * 13_000)
})

describe('an outage', () => {
  test.each(['refuses', 'hangs', 'read-only'] as const)(
    'of a database that %s is known to every replica after 4 s, and ends with it',
    async (kind) => {
      const deployment = await onDatabase(3)
      const { world, pods } = deployment
      const session = await pods[2]!.replica.peer.session()
      await session.create('/before')
      deployment.denyBucket(pods, kind)
      const late = session.create('/late').catch((error: unknown) => error)
      await world.advance(3_500)
      expect(pods.flatMap(outagesOf)).toEqual([])
      await world.advance(1_300)
      for (const pod of pods) expect(outagesOf(pod)).toMatchObject([{ untilMs: undefined }])
      expect(session.storageTrouble).toMatchObject({ isOutage: true, stopsReads: false })
      await world.advance(7_000)
      expect(session.storageTrouble).toMatchObject({ isOutage: true, stopsReads: true })
      deployment.denyBucket([])

      expect(await late).toMatchObject({ path: '/late' })
      await world.advance(500)
      expect(session.storageTrouble).toBeUndefined()
      for (const pod of pods)
        expect(outagesOf(pod)).toMatchObject([{ untilMs: expect.any(Number) as number }])
    },
  )

  test('ends without another write, if the last append was stored but not answered', async () => {
    const deployment = await deployed(1)
    const { world, bucket, pods } = deployment
    const session = await pods[0]!.replica.peer.session({ sessionTimeoutMs: 60_000 })
    world.isWriting = false
    await world.advance(2_000)
    bucket.delayMsOf = (_, key) => (key.includes('/log-') ? 6_000 : 0)
    const late = session.create('/late')
    await world.advance(500)
    deployment.denyBucket(pods)
    await world.advance(16_000)
    expect(session.storageTrouble?.isOutage).toBe(true)
    bucket.delayMsOf = () => 0
    deployment.denyBucket([])
    await late
    await world.advance(3_000)

    expect(session.storageTrouble).toBeUndefined()
  })

  test('by a full disk, which still has room for a probe, costs a pair neither its leader nor its sessions', async () => {
    const deployment = await onDatabase(2)
    const { world, pods } = deployment
    const session = await pods[1]!.replica.peer.session()
    const [certain, { epoch }] = [session.certain(), pods[1]!.replica.peer.status()]
    deployment.denyBucket(pods, 'full')
    session.create('/late').catch(() => undefined)
    await world.advance(30_000)

    expect([certain.aborted, pods[1]!.replica.peer.status().epoch]).toEqual([false, epoch])
  })

  test('is not caused by snapshots that fail, which the leader reports', async () => {
    const { world, bucket, pods } = await onDatabase(2)
    const session = await pods[1]!.replica.peer.session()
    bucket.outageOf = (_, key) => (key?.includes('snapshot-') === true ? 'refuses' : undefined)
    await session.create('/large')
    for (let count = 0; count < 6; count += 1) await session.set('/large', new Uint8Array(900_000))
    for (let count = 0; count < 40; count += 1) {
      await session.set('/large', '', { timeoutMs: 400 })
      await world.advance(1_000)
      expect(session.storageTrouble).toBeUndefined()
    }

    expect([...world.warnings.values()].flat()).toContain('CONCLAVE_BACKUP_FAILED')
  })
})
