/** U11, and the last check of the chain (B1). conclave/test/backup/remedies.real.test.ts has the remedies that need files. */
import { describe, expect, test } from 'vitest'
import { memoryBackup } from '../../../../packages/testing/src/memory-archive.ts'
import { encodeHead, headKey } from '../../../../packages/storage/src/archive/head-file.ts'
import { Bucket } from '../archive/bucket.ts'
import { Service, type Pod } from '../recovery/service.ts'
import { create, has } from '../recovery/steps.ts'
import { newWorld } from '../steps.ts'

/** Has no auditor, because these operators break its invariants on purpose. */
async function started(count: number) {
  const world = Object.assign(newWorld(), { writeMs: 1_000, lookMs: 250 })
  const bucket = new Bucket(world)
  const service = new Service(world, { discover: memoryBackup }, bucket)
  const [first] = (await service.addMany(count)) as [Pod]
  await world.settle()
  await create(first, '/kept')
  await world.advance(11_000)
  const countOf = (code: string): number =>
    [...world.warnings.values()].flat().filter((one) => one === code).length
  return { world, bucket, service, first, countOf }
}

describe('U11', () => {
  test.each([1, 3])(
    '%i replicas warn of an emptied prefix, and bring their data back',
    async (count) => {
      const { world, bucket, service, first, countOf } = await started(count)
      // A write would make the leader notice at once.
      world.isWriting = false
      const { counter } = bucket.head!
      await world.until('a renewal', () => bucket.head!.counter > counter)
      bucket.place.objects.clear()
      const newcomer = await service.add({ service: 'empty' })
      await world.sleep(45_000)
      expect([has(first, '/kept'), has(newcomer, '/kept')]).toEqual([true, false])
      expect(countOf('CONCLAVE_PREFIX_TAKEN')).toBe(1)

      await service.close(newcomer)
      service.lose(newcomer)
      bucket.place.objects.clear()
      await world.sleep(10_000)
      expect(bucket.head?.chain).toBeTruthy()
      const next = await service.add()
      await create(next, '/kept/later')

      expect(has(next, '/kept')).toBe(true)
    },
  )

  test('a takeover that passes half of the epochs warns', async () => {
    const { world, bucket, service, first, countOf } = await started(1)
    service.lose(first)
    await world.advance(1_000)
    await bucket.place.put(headKey, encodeHead({ ...bucket.head!, epoch: 2 ** 20 - 50 }))
    expect(countOf('CONCLAVE_EPOCHS_LOW')).toBe(0)
    await service.add()
    await service.timeToWrite(45_000)

    expect(countOf('CONCLAVE_EPOCHS_LOW')).toBe(1)
  })
})

describe('B1: an orderly stop', () => {
  test.each([1, 3])('of %i replicas uploads again if the snapshot was deleted', async (count) => {
    const { world, bucket, service } = await started(count)
    const { place } = bucket
    for (const key of place.objects.keys()) if (key.includes('snapshot')) place.objects.delete(key)
    const list = place.list.bind(place)
    place.list = (folder) => world.sleep(700).then(() => list(folder))
    await Promise.all(
      service.running.map((pod) => service.close(pod).then(() => service.lose(pod))),
    )
    expect(bucket.head?.isClosed).toBe(true)
    const next = await service.add()
    await world.until('the restore', () => next.replica.isReady)

    expect(has(next, '/kept')).toBe(true)
  })

  test.each([
    ['check hangs', () => new Promise<never>(() => undefined)],
    ['check fails', () => Promise.reject(new Error('503'))],
  ])('closes the head even if the %s', async (_, list) => {
    const { world, bucket, service, first } = await started(1)
    bucket.place.list = list
    const { nowMs } = world
    await service.close(first)

    expect(bucket.head?.isClosed).toBe(true)
    expect(world.nowMs - nowMs).toBeLessThan(2_000)
  })

  test.each([0, 10, 40])(
    'closes the head if a replica stops %i ms after its restart has opened it',
    async (ms) => {
      const { world, bucket, service, first, countOf } = await started(1)
      world.isWriting = false
      world.lookMs = 1
      await service.close(first)
      await service.start(first)
      await world.until('an open head', () => bucket.head?.isClosed === false)
      await world.advance(ms)
      await service.close(first)

      expect(bucket.head?.isClosed).toBe(true)
      expect(countOf('CONCLAVE_BACKUP_FAILED')).toBe(0)
    },
  )

  test('closes the head within a short timeout, although the listing is slow', async () => {
    const { world, bucket, first } = await started(1)
    bucket.place.list = () => new Promise<never>(() => undefined)
    await world.close(first.replica, 900)

    expect(bucket.head?.isClosed).toBe(true)
  })
})
