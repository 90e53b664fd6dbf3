/** B9: a bucket causes no endless wait. The auditor checks B1 to B6 in all scenarios. */
import { describe, expect, test } from 'vitest'
import { encodeHead, headKey } from '../../../../packages/storage/src/archive/head-file.ts'
import { factsOf } from '../recovery/referee.ts'
import { allWaitFor } from '../recovery/steps.ts'
import { newWorld } from '../steps.ts'
import { backedUp, loseAll, stopAll, type Backed } from './steps.ts'
import { heals, type Upheaval } from './upheavals.ts'

describe('the service continues', () => {
  function survives(plan: Partial<Upheaval>): Promise<boolean> {
    const world = newWorld()
    const usual = { scaledTo: 3, ending: 'close', gapMs: 3_000, replacedBy: 3 } as const
    return heals(world, { ...usual, ...plan })
  }

  test('with one replica after an orderly stop', async () => {
    expect(await survives({ replacedBy: 1 })).toBe(true)
  })

  test('with as many replicas as it had before a crash', async () => {
    expect(await survives({ scaledTo: 1, ending: 'crash', replacedBy: 1 })).toBe(true)
  })

  test('beside a dead address after an orderly stop', async () => {
    expect(await survives({ hasDeadAddress: true })).toBe(true)
  })

  test('although a probe restarts its replicas within the hold', async () => {
    expect(await survives({ ending: 'crash', upMs: 20_000 })).toBe(true)
  })

  test('beside a dead address, although its replicas restart too often to agree', async () => {
    const plan = { scaledTo: 1, hasDeadAddress: true, upMs: 10_282 }
    expect(await survives(plan)).toBe(true)
  })
})

describe('a closed head stays closed', () => {
  async function scaledToOne(): Promise<Backed> {
    const service = await backedUp()
    await Promise.all(service.running.slice(1).map((pod) => service.close(pod)))
    await service.world.advance(1_000)
    return service
  }

  test('if a successor answers just as the last voters go', async () => {
    const service = await scaledToOne()
    const { world, bucket } = service
    const last = service.running[0]!
    // A slow disk keeps the voter for a moment after it is marked as left.
    world.stall(last.replica, 400)
    const stopping = stopAll(service)
    await world.until('its departure', () =>
      factsOf(last).configuration!.members.every(({ hasLeft }) => hasLeft),
    )
    await service.add()
    await stopping

    expect(bucket.head?.isClosed).toBe(true)
  })

  test('under a later leader that stops before it has served', async () => {
    const service = await scaledToOne()
    const { world, bucket } = service
    const [last] = await stopAll(service)
    const { head } = bucket
    bucket.outageOf = () => 'refuses'
    await service.start(last!)
    await world.advance(3_000)
    bucket.outageOf = () => undefined
    await service.close(last!)

    expect(bucket.head).toEqual({ ...head, isClosed: true })
  })
})

describe('one empty replica', () => {
  async function stopped(): Promise<Backed> {
    const service = await backedUp()
    for (const pod of await stopAll(service)) service.lose(pod)
    return service
  }

  test('with a volume waits for the others', async () => {
    const service = await stopped()
    await service.add({ volumes: true })
    await service.world.advance(20_000)

    allWaitFor(service, 'finds 1 of 3')
  })

  test('continues its restore when others start', async () => {
    const service = await stopped()
    const { world, bucket } = service
    const { disk } = await service.add()
    const prepare = disk.prepare.bind(disk)
    disk.prepare = (restore) => world.sleep(5_000).then(() => prepare(restore))
    await world.until('its claim', () => bucket.head?.claimant !== 0)
    await service.addMany(5)

    expect(await service.timeToWrite(60_000)).toBeLessThan(15_000)
  })

  test('takes up its own claim after a restart', async () => {
    const service = await stopped()
    const { world, bucket } = service
    const pod = await service.add()
    service.onReopening = () => false
    await world.until('its claim', () => bucket.head?.claimant !== 0 && !pod.replica.isRunning)
    service.onReopening = () => true
    pod.disk.order = null
    await service.start(pod)

    expect(await service.timeToWrite(60_000)).toBeLessThan(10_000)
  })

  test.each(['an outage', 'a change'])('begins its hold again after %s', async (event) => {
    const service = await backedUp()
    const { world, bucket } = service
    loseAll(service)
    const pod = await service.add()
    await world.advance(12_000)
    if (event === 'an outage') bucket.outageOf = () => 'refuses'
    await world.advance(event === 'an outage' ? 14_000 : 3_000)
    service.crash(pod)
    bucket.outageOf = () => undefined
    if (event === 'a change')
      await bucket.place.put(headKey, encodeHead({ ...bucket.head!, counter: 99 }))
    await service.start(pod)

    expect(await service.timeToWrite(40_000)).toBeGreaterThan(20_000)
  })
})
