/** B12, B15, B16 and U15: writes wait for the shared storage, and survive the loss of all replicas. */
import type { Session } from 'conclave'
import { describe, expect, test } from 'vitest'
import { savedUpToIn } from '../../../../packages/core/src/formation/archive/head/own-data.ts'
import type { Pod } from '../recovery/service.ts'
import { create, has } from '../recovery/steps.ts'
import { viewOf } from '../oracle.ts'
import { newWorld } from '../steps.ts'
import { Deployment } from './deployment.ts'
import { deployed, onDatabase, ownersIn, replaced } from './steps.ts'

const sessionOn = ({ replica }: Pod): Promise<Session> => replica.peer.session()

/** Makes a write, and returns how long it takes. The auditor checks that it is stored by then. */
async function save({ world }: Deployment, session: Session, timeoutMs = 30_000): Promise<number> {
  const sinceMs = world.nowMs
  await session.create('/saved-', '', { sequential: true, timeoutMs })
  await session.saved({ timeoutMs })
  return world.nowMs - sinceMs
}

/** Loses all replicas with their directories, and returns the one that takes over. */
async function successor(deployment: Deployment): Promise<Pod> {
  const { service, world, pods } = deployment
  for (const pod of pods) service.lose(pod)
  deployment.calmDown()
  const next = await service.add()
  await world.advance(1_000)
  await deployment.settle()
  return next
}

describe('a write', () => {
  test('is quick on every replica, and callers share the appends', async () => {
    const deployment = await deployed(3)
    const { bucket, pods } = deployment
    const sessions = await Promise.all(pods.map(sessionOn))
    bucket.requestCount = 0
    const writers = sessions.flatMap((session) => Array<Session>(30).fill(session))
    const times = await Promise.all(writers.map((session) => save(deployment, session)))

    expect(Math.max(...times)).toBeLessThan(300)
    expect(bucket.requestCount).toBeLessThanOrEqual(10)
  })

  test('waits for the storage, is invisible meanwhile, and commits afterwards', async () => {
    const deployment = await deployed(2)
    const { world, pods } = deployment
    const session = await sessionOn(pods[1]!)
    deployment.denyBucket(pods, 'read-only')

    await expect(session.create('/late', '', { timeoutMs: 5_000 })).rejects.toMatchObject({
      outcome: 'unknown',
    })
    expect(pods.filter((pod) => has(pod, '/late'))).toEqual([])
    deployment.denyBucket([])
    await world.advance(8_000)
    expect(pods.filter((pod) => has(pod, '/late'))).toHaveLength(2)
    expect(viewOf(pods[1]!.replica).archive?.saveFailure).toBeUndefined()
  })

  test('that a new leader inherits is saved before anybody sees it', async () => {
    const deployment = await deployed(3)
    const { world, service, pods } = deployment
    const session = await sessionOn(pods[1]!)
    deployment.denyBucket(pods, 'refuses')
    session.create('/inherited').catch(() => undefined)
    await world.advance(500)
    service.lose(pods[0]!)
    await world.advance(5_000)
    expect(has(pods[1]!, '/inherited')).toBe(false)
    deployment.denyBucket([])
    await world.until('its commit', () => has(pods[1]!, '/inherited'), 8_000)

    expect(has(await successor(deployment), '/inherited')).toBe(true)
  })

  test.each([
    ['a bucket', deployed, 1],
    ['a database', onDatabase, 2],
  ])('on %s survives the loss of all replicas right after its answer', async (_, start, count) => {
    const deployment = await start(count)
    await create(deployment.pods.at(-1)!, '/last')

    expect(has(await successor(deployment), '/last')).toBe(true)
  })

  test('waits only briefly for a new leader whose listing of the tail hangs', async () => {
    const deployment = await deployed(3)
    const { service, bucket, pods } = deployment
    let isFirst = true
    bucket.outageOf = (_, key) => {
      if (!isFirst || !/^chains\/.+\/$/.test(key ?? '')) return undefined
      isFirst = false
      return 'hangs'
    }
    service.lose(pods[0]!)

    expect(await service.timeToWrite(15_000)).toBeGreaterThan(5_000)
  })

  test('moves the lead to a voter that reaches the database', async () => {
    const deployment = await onDatabase(2)
    const { world, service, pods } = deployment
    deployment.denyBucket([pods[0]!], 'refuses')
    await world.advance(100)

    // It takes 2 to 6 s, depending on when the leader's failed requests are repeated.
    expect(await service.timeToWrite(10_000)).toBeLessThan(7_000)
    expect(world.leader).toBe(pods[1]!.replica)
  })

  test('does not wait for a snapshot, whose chain has all writes in the end', async () => {
    const deployment = await deployed(1)
    const { world, bucket, service, pods } = deployment
    const session = await sessionOn(pods[0]!)
    const { id } = bucket.head!.chain!
    bucket.delayMsOf = (_, key) => (key.includes('snapshot') ? 4_500 : 0)
    for (let count = 0; count < 400 && bucket.head?.chain?.id === id; count += 1)
      expect(await save(deployment, session)).toBeLessThan(1_500)
    expect(bucket.head?.chain?.id).not.toBe(id)
    deployment.calmDown()
    service.lose(pods[0]!)
    await service.add()
    await world.advance(1_000)

    await deployment.settle()
  })

  test('of a replaced owner is never confirmed', async () => {
    const deployment = await deployed(1)
    const { world, service, pods } = deployment
    const session = await sessionOn(pods[0]!)
    deployment.denyBucket(pods, 'refuses')
    const saving = save(deployment, session, 120_000).catch((error: unknown) => error)
    deployment.cutOff([await service.add()])
    await replaced(deployment)
    deployment.denyBucket([])
    await world.advance(20_000)

    expect(await saving).toMatchObject({ outcome: 'unknown' })
  })

  test.each([
    ['a bucket', deployed],
    ['a database', onDatabase],
  ])('to %s that arrives after the takeover is never confirmed', async (_, start) => {
    const deployment = await start(1)
    const { world, service, bucket, pods } = deployment
    const session = await sessionOn(pods[0]!)
    bucket.uploadMs = 300
    const saving = save(deployment, session, 120_000).catch((error: unknown) => error)
    await world.advance(100)
    const wake = service.suspend(pods[0]!)
    bucket.uploadMs = 0
    deployment.cutOff([await service.add()])
    await replaced(deployment)
    wake()
    await world.advance(20_000)

    expect(await saving).toMatchObject({ outcome: 'unknown' })
  })

  test('that a replaced pair has left unsaved reaches none of its sessions', async () => {
    const deployment = await onDatabase(2)
    const { world, service, pods } = deployment
    const sessions = await Promise.all(pods.map(sessionOn))
    deployment.denyBucket(pods, 'refuses')
    const savings = sessions.map((one) => save(deployment, one, 120_000).catch(() => 'failed'))
    deployment.cutOff([await service.add()])
    await replaced(deployment)
    deployment.denyBucket([])
    await world.advance(20_000)

    expect(await Promise.all(savings)).toEqual(['failed', 'failed'])
  })

  test('that only the leader has is not appended', async () => {
    const deployment = await onDatabase(3)
    const { world, bucket, pods } = deployment
    const session = await sessionOn(pods[0]!)
    const { onStored } = bucket
    let storedUpTo = 0
    bucket.onStored = (last, pod) => onStored((storedUpTo = last), pod)
    deployment.cutOff([pods[0]!])
    session.create('/alone').catch(() => undefined)
    await world.advance(400)

    expect(storedUpTo).toBeLessThanOrEqual(pods[0]!.replica.inside.started.core.replica.lastApplied)
  })

  test('counts no write of a chain that is being rewound', async () => {
    const deployment = await deployed(1)
    await save(deployment, await sessionOn(deployment.pods[0]!))
    const head = deployment.bucket.head!

    expect(savedUpToIn(head)).toBe(head.chain?.end.last)
    expect(savedUpToIn({ ...head, generation: head.generation + 1 })).toBe(0)
  })

  test('does not block a rollout that adds the bucket, and warns', async () => {
    const deployment = new Deployment(newWorld(), {
      discover: () => [],
      volumes: true,
      bootstrap: 1,
    })
    const { world, service, bucket } = deployment
    world.oracle.onWritten = () => undefined
    await service.add({ backup: undefined })
    await world.settle()
    const session = await sessionOn(await service.add())
    await bucket.place.put('chains/left-over', Buffer.from(''))
    await session.saved({ timeoutMs: 1_000 })

    expect(world.warningTexts.join()).toContain('the leader lacks the option backup')
  })
})

describe('the sessions', () => {
  test('of a pair outlast an outage of the database of 45 s', async () => {
    const deployment = await onDatabase(2)
    const { world, pods } = deployment
    const sessions = await Promise.all(pods.map(sessionOn))
    deployment.denyBucket(pods, 'refuses')
    await world.advance(45_000)
    expect(sessions.map(({ state }) => state)).toEqual(['connected', 'connected'])
    deployment.denyBucket([])
    await deployment.settle(10_000)

    expect(sessions.filter(({ alive }) => alive.aborted)).toEqual([])
    expect(ownersIn(deployment)).toHaveLength(1)
  })

  test('of a pair that is cut off are given up before its successor expires them', async () => {
    const deployment = await onDatabase(2)
    const { world, service, pods } = deployment
    const sessions = await Promise.all(pods.map(sessionOn))
    deployment.denyBucket(pods, 'refuses')
    deployment.cutOff([await service.add()])
    await replaced(deployment, 15_000)
    await world.advance(80_000)

    expect(world.covered).toContain('a live session that the successor keeps')
    expect(sessions.map(({ state }) => state)).not.toContain('connected')
  })

  test('of a pair that a database has forgotten end before a successor serves', async () => {
    const deployment = await onDatabase(1)
    const { service, bucket } = deployment
    const dump = bucket.dump()
    await deployment.rollOut()
    await deployment.becomePair()
    const { pods } = deployment
    const sessions = await Promise.all(pods.map(sessionOn))
    deployment.denyBucket(pods, 'refuses')
    deployment.goBack(dump)
    deployment.cutOff([await service.add()])
    await replaced(deployment, 160_000)

    expect(sessions.map(({ state }) => state)).not.toContain('connected')
  })

  test('of a pair that is cut off outlast a claim from before a restart of the database', async () => {
    const deployment = await onDatabase(2)
    const { world, service, bucket, pods } = deployment
    const sessions = await Promise.all(pods.map(sessionOn))
    deployment.denyBucket(pods, 'refuses')
    deployment.cutOff([await service.add()])
    while (bucket.head?.claimant === 0) await world.sleep(5)
    deployment.goBack()
    await replaced(deployment, 160_000)

    expect(sessions.map(({ state }) => state)).not.toContain('connected')
  })

  test('outlast a failover once the pages that were committed without a save are saved', async () => {
    const deployment = await onDatabase(3)
    const { world, service, pods } = deployment
    const first = await sessionOn(pods[1]!)
    deployment.denyBucket(pods, 'refuses')
    first.create('/unsaved').catch(() => undefined)
    await world.advance(12_000)
    await service.add()
    await world.until('the end of the sessions', () => first.alive.aborted, 30_000)
    deployment.denyBucket([])
    await deployment.settle()
    const [leader, ...others] = deployment.pods
    const sessions = await Promise.all(others.map(sessionOn))
    service.lose(leader!)
    await world.advance(5_000)

    expect(sessions.map(({ state }) => state)).toEqual(others.map(() => 'connected'))
  })

  test('are not kept from a database that has lost commits, until it has them again', async () => {
    const deployment = await onDatabase(1)
    const { world, bucket, pods } = deployment
    const dump = bucket.dump()
    await create(pods[0]!, '/forgotten')
    bucket.uploadMs = 3_000
    deployment.goBack(dump)
    const { counter } = bucket.head!
    await world.until('a renewal', () => bucket.head!.counter > counter, 5_000)
    expect(bucket.head?.profile?.holdMs).toBeUndefined()
    bucket.uploadMs = 0

    await world.until('a short hold', () => bucket.head?.profile?.holdMs === 12_000, 15_000)
  })

  test.each([
    [1, 15_000],
    [2, 75_000],
  ])('of %i lost replicas keep their ephemerals for a while', async (count, withinMs) => {
    const deployment = await onDatabase(count)
    const { world, service, pods } = deployment
    await (await sessionOn(pods[0]!)).create('/held', '', { mode: 'ephemeral' })
    for (const pod of pods) service.lose(pod)
    const next = await service.add()
    await world.advance(500)

    expect(await service.timeToWrite(30_000)).toBeLessThan(15_000)
    await world.advance(withinMs - 10_000)
    expect(has(next, '/held')).toBe(true)
    await world.until('their end', () => !has(next, '/held'), 10_000)
  })
})
