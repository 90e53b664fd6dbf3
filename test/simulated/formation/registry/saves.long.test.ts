/** B12 and B13: writes that wait for the bucket, and processes that end without `close()`. */
import type { Session } from 'conclave'
import { describe, expect, test } from 'vitest'
import { savedUpToIn } from '../../../../packages/core/src/formation/archive/head/own-data.ts'
import { headKey } from '../../../../packages/storage/src/archive/head-file.ts'
import { DurableWork } from '../archive/durable-work.ts'
import { factsOf } from '../recovery/referee.ts'
import type { Pod } from '../recovery/service.ts'
import { create, has } from '../recovery/steps.ts'
import { viewOf } from '../oracle.ts'
import { newWorld } from '../steps.ts'
import { Deployment } from './deployment.ts'
import { deployed, deployedWithObserver, ownersIn, replaced } from './steps.ts'

const sessionOn = ({ replica }: Pod): Promise<Session> => replica.peer.session()
const rolesIn = (pod: Pod): unknown => factsOf(pod).configuration?.members.map(({ role }) => role)

/** Makes a write, and returns how long it takes until that is confirmed. */
async function save(
  { world, bucket }: Deployment,
  session: Session,
  timeoutMs = 30_000,
): Promise<number> {
  const { stat } = await session.create('/saved-', '', { sequential: true })
  const sinceMs = world.nowMs
  await session.saved({ timeoutMs })
  expect(bucket.head?.chain?.end.last).toBeGreaterThanOrEqual(stat.czxid)
  return world.nowMs - sinceMs
}

describe('a save', () => {
  test('is quick on every replica, and callers share two requests in 1.1 s', async () => {
    const deployment = await deployed(3)
    const { world, bucket, pods } = deployment
    const sessions = await Promise.all(pods.map(sessionOn))
    const endMs = world.nowMs + 20_000
    bucket.requestCount = 0
    const work = async (session: Session): Promise<void> => {
      while (world.nowMs < endMs) expect(await save(deployment, session)).toBeLessThan(1_500)
    }
    await Promise.all(sessions.map(work))

    expect(bucket.requestCount).toBeLessThanOrEqual(40)
  })

  test('waits for the head, and a follower says why', async () => {
    const deployment = await deployed(2)
    const { world, bucket, pods } = deployment
    const session = await sessionOn(pods[1]!)
    await save(deployment, session)
    bucket.outageOf = (_, key) => (key === headKey ? 'read-only' : undefined)

    await expect(save(deployment, session, 5_000)).rejects.toMatchObject({
      outcome: 'unknown',
      message: expect.stringContaining('file:///memory: 503') as unknown,
    })
    deployment.denyBucket([])
    await world.advance(3_000)
    expect(viewOf(pods[1]!.replica).archive?.saveFailure).toBeUndefined()
  })

  test('is asked of the next leader', async () => {
    const deployment = await deployed(3)
    const { world, service, pods } = deployment
    const sessions = await Promise.all(pods.slice(1).map(sessionOn))
    deployment.denyBucket([pods[0]!])
    const saving = Promise.all(sessions.map((one) => save(deployment, one)))
    await world.advance(500)
    service.lose(pods[0]!)

    expect(Math.max(...(await saving))).toBeLessThan(4_000)
  })

  test('does not wait for a snapshot, whose chain has all writes in the end', async () => {
    const deployment = await deployed(1)
    const { world, bucket, service, pods } = deployment
    const session = await sessionOn(pods[0]!)
    const { id } = bucket.head!.chain!
    bucket.delayMsOf = (_, key) => (key.includes('snapshot') ? 4_500 : 0)
    for (let count = 0; count < 120 && bucket.head?.chain?.id === id; count += 1)
      expect(await save(deployment, session)).toBeLessThan(1_500)
    expect(bucket.head?.chain).toMatchObject({ runCount: 1 })
    deployment.calmDown()
    service.lose(pods[0]!)
    await service.add()
    await world.advance(1_000)

    await deployment.settle()
  })

  test('is never confirmed to a second owner, which starts no durable run', async () => {
    const deployment = await deployed(1)
    const { world, service, auditor, warden, pods } = deployment
    warden.isStrict = false
    new DurableWork(service, auditor)
    const session = await sessionOn(pods[0]!)
    await world.advance(10_000)
    deployment.denyBucket(pods, 'refuses')
    deployment.cutOff([await service.add()])
    await replaced(deployment)
    const saving = save(deployment, session).catch((error: unknown) => error)
    await world.advance(15_000)
    deployment.denyBucket([])
    await world.advance(20_000)

    expect(world.covered).toEqual(expect.arrayContaining(['a second owner', 'a durable run']))
    expect(await saving).toMatchObject({ outcome: 'unknown' })
  })

  test('counts no write of a chain that is being rewound', async () => {
    const deployment = await deployed(1)
    await save(deployment, await sessionOn(deployment.pods[0]!))
    const head = deployment.bucket.head!

    expect(savedUpToIn(head)).toBe(head.chain?.end.last)
    expect(savedUpToIn({ ...head, generation: head.generation + 1 })).toBe(0)
  })

  test('does not block a rollout that adds the bucket, and warns', async () => {
    const deployment = new Deployment(newWorld(), { discover: () => [], bootstrap: 1 })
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

describe('an exit', () => {
  test.each([1, 2, 3])(
    'of all loses nothing, and leaves the head open: %i replicas',
    async (count) => {
      const deployment = await deployed(count)
      const { world, service, auditor, bucket, pods } = deployment
      world.writeMs = 10
      await world.advance(1_100)
      const sinceMs = world.nowMs
      await deployment.exit(pods, 20)
      expect(world.nowMs - sinceMs).toBeLessThan(1_000)
      expect(bucket.head?.isClosed).toBe(false)
      world.writeMs = 1_000
      auditor.require()
      await service.add()

      await deployment.settle()
    },
  )

  test.each([0, 1])(
    'of one of two does not stop the other after a rollout: replica %i',
    async (index) => {
      const deployment = await deployed(2)
      await deployment.rollOut()
      await deployment.exit([deployment.pods[index]!])

      expect(await deployment.service.timeToWrite(10_000)).toBeLessThan(2_000)
      expect(ownersIn(deployment)).toHaveLength(1)
    },
  )

  test('of a voter beside an observer waits until its vote has moved', async () => {
    const deployment = await deployedWithObserver()
    const { service, world, pods } = deployment
    await deployment.exit(pods.filter(({ replica }) => replica === world.leader))

    expect(await service.timeToWrite(10_000)).toBeLessThan(2_000)
    expect(ownersIn(deployment)).toHaveLength(1)
  })

  test('of the only voter hands over even without the bucket, and keeps it a member', async () => {
    const deployment = await deployed(2)
    const { service, pods } = deployment
    deployment.denyBucket(pods)
    await create(pods[0]!, '/last')
    await service.exit(pods[0]!)
    await service.timeToWrite(2_000)
    expect(rolesIn(pods[1]!)).toEqual(['observer', 'voter'])
    await service.start(pods[0]!)
    await deployment.settle(5_000)

    expect(has(pods[0]!, '/last')).toBe(true)
  })

  test('of one of three saves its writes, and changes no member', async () => {
    const { service, bucket, pods } = await deployed(3)
    const { configuration } = factsOf(pods[0]!)
    const { stat } = await (await sessionOn(pods[2]!)).create('/last')
    bucket.uploadMs = 500
    await service.exit(pods[2]!)

    expect(bucket.head?.chain?.end.last).toBeGreaterThanOrEqual(stat.czxid)
    expect(factsOf(pods[0]!).configuration).toEqual(configuration)
  })

  test('of two scripts leaves the votes to the service', async () => {
    const deployment = await deployed(3)
    const { service, world, pods } = deployment
    // They run on for a while, as with slow listeners of the exit.
    for (const { replica } of pods.slice(1)) void replica.inside.started.driver.prepareExit()
    await world.advance(2_000)
    expect(factsOf(pods[0]!).configuration?.version).toBeLessThan(8)
    for (const pod of pods.slice(1)) service.lose(pod)

    expect(await service.timeToWrite(10_000)).toBeLessThan(2_000)
  })

  test('with volumes keeps its vote', async () => {
    const { service, pods } = await deployed(3, { discover: () => [], volumes: true, bootstrap: 2 })
    await Promise.all(pods.slice(1).map((pod) => service.exit(pod)))

    expect(rolesIn(pods[0]!)).toEqual(['voter', 'voter', 'voter'])
  })

  test('of the only replica holds back writes, but suspends no session of another process', async () => {
    const deployment = await deployed(1)
    const { world, pods } = deployment
    const session = await pods[0]!.replica.peer.session({ sessionTimeoutMs: 3_000 })
    deployment.denyBucket(pods)
    void pods[0]!.replica.inside.started.driver.prepareExit()
    await world.advance(100)

    await expect(session.create('/late', '', { timeoutMs: 3_500 })).rejects.toMatchObject({
      code: 'TIMEOUT',
    })
    expect(session.state).toBe('connected')
  })

  test('without a quorum says that its writes are not saved', async () => {
    const { service, world, pods } = await deployedWithObserver()
    service.lose(pods[0]!)
    await world.advance(5_000)
    const exiting = pods[1]!.replica.inside.started.driver.prepareExit()
    await world.advance(10)

    expect(await exiting).toBe('the ensemble has no leader')
  })

  test('that is cancelled lets the replica serve again', async () => {
    const { service, world, pods } = await deployed(1)
    const { driver } = pods[0]!.replica.inside.started
    void driver.prepareExit()
    await world.advance(500)
    driver.cancelExit()

    expect(await service.timeToWrite(10_000)).toBeLessThan(2_000)
  })

  test('does not wait in a process that has never had a leader', async () => {
    const deployment = await deployed(2)
    const { world, service } = deployment
    const sinceMs = world.nowMs
    await deployment.exit([await service.add()])

    expect(world.nowMs - sinceMs).toBeLessThan(200)
  })
})
