/** U16 to U20: the failover outlasts the events of ordinary life, and the status says when it does not. */
import { defaultTiming } from '@conclave/core/internal'
import { describe, expect, test } from 'vitest'
import { viewOf } from '../oracle.ts'
import type { Pod } from '../recovery/service.ts'
import { reopeningsIn, writes } from '../recovery/steps.ts'
import { newWorld, statusOf } from '../steps.ts'
import { Life } from './life.ts'

type Running = Life & { readonly leader: Pod; readonly other: Pod }

/** An idle service in which any replica may fail. */
async function running(
  storage: 'bucket' | 'database',
  count = 2,
  world = newWorld(),
): Promise<Running> {
  const life = new Life(world, storage, count)
  await life.restore()
  life.world.isWriting = false
  await life.world.advance(12_000)
  const [leader, other] = life.deployment.pods as [Pod, Pod]
  return Object.assign(life, { leader, other })
}

async function stall({ world }: Life, { replica }: Pod, forMs: number): Promise<void> {
  replica.pause()
  await world.advance(forMs)
  replica.resume()
}

const toleratedBy = ({ world }: Life): number[] =>
  world.statuses.map(({ failuresTolerated }) => failuresTolerated)

describe('U18: the failover is kept', () => {
  test('if the leader stalls, wakes for a moment, and is killed', async () => {
    const life = await running('bucket')
    const { world, service, deployment, leader, other } = life
    await stall(life, leader, 1_300)
    // It is too slow to connect again, but would reach the bucket.
    deployment.cutOff([leader])
    await world.advance(600)
    service.lose(leader)

    expect(await writes(world, other, 3_000)).toBe(true)
  })

  test('by a follower that has not caused the stall of its leader', async () => {
    const life = await running('bucket')
    const { world, deployment, leader, other } = life
    deployment.denyBucket([other], 'refuses')
    deployment.cutOff([other])
    await stall(life, leader, 1_300)
    await world.until('a lone voter', () => world.voters.length === 1)
    deployment.calmDown()

    expect(await world.reaches(() => world.voters.length === 2, 1_500)).toBe(true)
  })

  test('if the vote arrives while the survivor waits for the other to accept its epoch', async () => {
    const { world, service, deployment, leader } = await running('bucket')
    const { pods, bucket } = deployment
    deployment.denyBucket(pods, 'refuses')
    deployment.cutOff([leader])
    await world.advance(3_000)
    world.heal()
    world.lookMs = 0.05
    const isElected = ({ replica }: Pod): boolean => {
      const { role, phase } = viewOf(replica).status
      return role === 'leader' && phase === 'discovery'
    }
    await world.until('an election', () => pods.some(isElected))
    world.lookMs = 50
    const survivor = pods.find(isElected)!
    service.lose(pods.find((pod) => pod !== survivor)!)
    deployment.denyBucket([])
    await world.until('the vote', () => bucket.head?.pairing?.vote !== undefined)

    expect(await writes(world, survivor, 1_000)).toBe(true)
  })

  test('although the survivor never stops stalling', async () => {
    const life = await running('bucket')
    const { world, service, leader, other } = life
    service.lose(leader)
    for (let count = 0; count < 4; count += 1) {
      await stall(life, other, 900)
      await world.advance(300)
    }

    expect(statusOf(other.replica).role).toBe('leader')
  })

  test.each([3, 4])('4 s after the machine of one of %i is lost', async (count) => {
    const life = await running('bucket', count)
    const { world, service, leader } = life
    const [lost, survivor] = service.running.filter(
      (pod) => pod !== leader && world.voters.includes(pod.replica),
    ) as [Pod, Pod]
    world.vanish(lost.replica)
    await world.advance(4_000)
    service.lose(leader)

    expect(await writes(world, survivor, 3_000)).toBe(true)
  })

  test.each([
    ['bucket', 'hangs'],
    ['database', 'refuses'],
  ] as const)('by a third replica that restarts while the %s %s', async (storage, outage) => {
    const { world, service, deployment, leader, other } = await running(storage, 3)
    const third = deployment.pods[2]!
    deployment.denyBucket(deployment.pods, outage)
    service.crash(third)
    await world.advance(4_000)
    service.lose(other)
    await service.start(third)

    const isFollowed = (): boolean => statusOf(third.replica).leader === leader.replica.id
    expect(await world.reaches(isFollowed, 6_000)).toBe(true)
  })

  test('4 s after the exit of a script', async () => {
    const { world, service, leader, other } = await running('bucket')
    const script = await service.add()
    await world.until('three voters', () => world.voters.length === 3)
    await world.advance(1_000)
    await service.exit(script)
    await world.advance(4_000)
    service.lose(leader)

    expect(await writes(world, other, 3_000)).toBe(true)
  })

  test.each([2, 3])('by %i replicas after a new password of the database', async (count) => {
    const { world, service, logins, leader, other } = await running('database', count)
    logins.changePassword()
    await world.advance(30_000)
    service.lose(leader)

    expect(await writes(world, other, 3_000)).toBe(true)
    await world.advance(25_000)
    expect(await writes(world, other, 500)).toBe(true)
  })

  test('3 s after a restart of the database', async () => {
    const { world, service, deployment, logins, leader, other } = await running('database')
    const { counter } = deployment.bucket.head!
    await world.until('a renewal', () => deployment.bucket.head!.counter > counter)
    logins.outage = 'refuses'
    await world.advance(1_500)
    deployment.goBack()
    logins.outage = undefined
    await world.advance(3_000)
    service.lose(leader)

    expect(await writes(world, other, 3_000)).toBe(true)
  })
})

describe('U17: the status says that the failover is gone', () => {
  test('while a voter of a pair would ask late', async () => {
    const life = await running('bucket', 2, Object.assign(newWorld(), { timing: defaultTiming }))
    await stall(life, life.other, 750)
    await life.world.advance(1_000)

    expect(statusOf(life.other.replica)).toMatchObject({
      failuresTolerated: 0,
      failoverFailure: expect.stringContaining('has just stalled') as string,
    })
    await life.world.advance(2_000)
    expect(toleratedBy(life)).toEqual([1, 1])
  })

  test('on both of a pair, and in the log, if the follower loses the bucket', async () => {
    const life = await running('bucket')
    const { world, logins, leader, other } = life
    logins.blocked.set(other, 'hangs')
    await world.advance(75_000)

    expect(toleratedBy(life)).toEqual([0, 0])
    expect(statusOf(other.replica).pair?.failure).toContain('this replica cannot use')
    expect(statusOf(leader.replica).pair?.failure).toContain(`voter ${other.replica.id} cannot use`)
    expect(world.warnings.get(other.replica)).toEqual(['CONCLAVE_NO_FAILOVER'])
    logins.blocked.clear()
    await world.until('the failover', () => life.deployment.isPair, 16_000)
  })

  test.each(['leader', 'other'] as const)(
    'if the %s may no longer write to the database',
    async (who) => {
      const life = await running('database')
      life.logins.blocked.set(life[who], 'read-only')
      await life.world.advance(1_500)

      expect(statusOf(life[who].replica).failuresTolerated).toBe(0)
    },
  )

  test('for as long as a busy leader may only read the database', async () => {
    const life = await running('database')
    life.world.isWriting = true
    await life.world.advance(2_000)
    life.logins.blocked.set(life.leader, 'read-only')
    await life.world.advance(1_500)
    const saysOne = (): boolean => statusOf(life.leader.replica).failuresTolerated > 0

    expect(await life.world.reaches(saysOne, 12_000)).toBe(false)
  })

  test('on a leader that has handed over because its requests hang', async () => {
    const { world, logins, leader, other } = await running('bucket')
    logins.blocked.set(leader, 'hangs')
    await world.until('the hand-over', () => world.leader === other.replica, 60_000)
    await world.advance(1_000)

    expect(statusOf(leader.replica).failuresTolerated).toBe(0)
  })

  test('on three replicas whose storage is down, since their lease would end', async () => {
    const life = await running('bucket', 3)
    life.logins.outage = 'refuses'
    await life.world.advance(16_000)

    expect(toleratedBy(life)).toEqual([0, 0, 0])
    expect(statusOf(life.leader.replica).failoverFailure).toContain('cannot use')
  })

  test('on a follower that sees a restarted database before its leader does', async () => {
    const { world, deployment, leader, other } = await running('database')
    deployment.bucket.delayMsOf = (pod) => (pod === leader ? 4_000 : 0)
    deployment.goBack()
    await world.advance(1_500)

    expect(statusOf(other.replica).failoverFailure).toContain('has been restarted')
  })

  test('while the second replica waits for its vote', async () => {
    const life = await running('bucket')
    await stall(life, life.other, 2_000)
    await life.world.advance(500)

    expect(statusOf(life.leader.replica).failoverFailure).toContain('waits for its vote')
  })
})

describe('U19: a survivor that cannot log in', () => {
  test.each(['leader', 'other'] as const)(
    'gets the vote through the replacement of the %s, and hands over to it',
    async (who) => {
      const life = await running('database')
      const { world, service, leader, other } = life
      const survivor = who === 'leader' ? other : leader
      const session = await survivor.replica.peer.session()
      world.isWriting = false
      await world.advance(500)
      life.logins.changePassword()
      life.logins.breakConnections()
      service.lose(life[who])
      const next = await service.add()
      await world.until('its lead', () => world.leader === next.replica, 15_000)

      expect(await writes(world, survivor, 2_000)).toBe(true)
      // The old leader's pages that end the lost sessions cannot be saved, and block the admission.
      expect(session.state).toBe(who === 'leader' ? 'connected' : 'expired')
      expect(reopeningsIn(service)).toEqual([])
    },
  )

  test('gets no vote from a copy', async () => {
    const { world, service, deployment, logins, leader, other } = await running('bucket')
    logins.blocked.set(other, 'hangs')
    deployment.bucket.makeCopy()
    deployment.bucket.originOf = () => 'copy'
    deployment.bucket.routeOf = () => 'bucket'
    service.lose(leader)
    await service.add()

    expect(await writes(world, other, 8_000)).toBe(false)
  })

  test('gets no vote that the other has taken', async () => {
    const { world, service, deployment, logins, leader, other } = await running('bucket')
    logins.blocked.set(other, 'hangs')
    world.isWriting = false
    await world.advance(500)
    deployment.bucket.uploadMs = 50_000
    deployment.cutOff([other])
    await world.until('the leader alone', () => statusOf(leader.replica).pair === undefined, 3_000)
    service.lose(leader)
    deployment.bucket.uploadMs = 0
    await service.add()

    expect(await writes(world, other, 10_000)).toBe(false)
  })
})

describe('U16: after a new password and a restart of the database', () => {
  async function lockedOut(count: number): Promise<Life> {
    const life = new Life(newWorld(), 'database', count)
    await (count === 1 ? life.service.add().then(() => life.deployment.settle()) : life.restore())
    await life.world.advance(3_000)
    life.logins.changePassword()
    life.logins.breakConnections()
    life.deployment.goBack()
    await life.world.advance(20_000)
    return life
  }

  test.each([1, 2, 3])('a rollout of %i replicas loses no write', async (count) => {
    const { world, service, deployment } = await lockedOut(count)
    const { ensembleId } = statusOf(world.leader!)
    for (const old of service.running) {
      const next = await service.add()
      await world.until('the new replica', () => next.replica.isReady, 8_000)
      await deployment.retire([old])
    }
    await deployment.settle()

    expect(reopeningsIn(service)).toEqual([])
    expect(statusOf(world.leader!).ensembleId).toBe(ensembleId)
  })

  test('a new replica takes the uploads over', async () => {
    const { world, service, deployment } = await lockedOut(2)
    const { counter } = deployment.bucket.head!
    await service.add()

    expect(await world.reaches(() => deployment.bucket.head!.counter > counter, 40_000)).toBe(true)
  })

  test.each([2, 3])('U20: the last of %i keeps its writes through a new replica', async (count) => {
    const { world, service, deployment } = await lockedOut(count)
    const [survivor, ...lost] = deployment.pods.toReversed() as [Pod, ...Pod[]]
    const { size } = survivor.replica.inside.started.core.replica.tree
    for (const pod of lost) service.lose(pod)
    const next = await service.add()
    await world.until('the new replica', () => next.replica.isReady, 110_000)

    expect(next.replica.inside.started.core.replica.tree.size).toBeGreaterThanOrEqual(size)
    expect(reopeningsIn(service)).toEqual(['recover'])
  })

  test('U20: no claim is relayed while the other replica renews the head', async () => {
    const { world, service, deployment, logins, leader, other } = await running('bucket')
    logins.blocked.set(other, 'refuses')
    const next = await service.add()
    deployment.cutOff([leader], [other, next])
    await world.advance(45_000)

    expect(statusOf(other.replica).ready).toBe(false)
    expect(reopeningsIn(service)).toEqual([])
  })

  test('U20: no claim is relayed through a copy', async () => {
    const { world, service, deployment, logins, leader, other } = await running('bucket')
    logins.blocked.set(other, 'refuses')
    deployment.bucket.makeCopy()
    deployment.bucket.originOf = () => 'copy'
    // By another route, the new replica would never meet the survivor.
    deployment.bucket.routeOf = () => 'bucket'
    service.lose(leader)
    await service.add()
    await world.advance(45_000)

    expect(reopeningsIn(service)).toEqual([])
  })

  test('a replica on a copy does not join', async () => {
    const { world, service, deployment } = await lockedOut(1)
    const [old] = deployment.pods
    deployment.bucket.makeCopy()
    deployment.bucket.originOf = (pod) => (pod === old ? 'bucket' : 'copy')
    await service.add()
    await world.advance(20_000)

    expect(statusOf(old!.replica).members).toHaveLength(1)
  })
})

describe('the loss of one of a pair', () => {
  test.each([
    [10_000, undefined],
    [65_000, [2]],
  ])('after it has voted for %i ms leaves the missing voters %j', async (votedMs, missing) => {
    const { world, service, deployment } = new Life(newWorld(), 'bucket', 1)
    const { replica } = await service.add()
    await deployment.settle()
    world.isWriting = false
    const second = await service.add()
    await world.advance(votedMs)
    service.lose(second)
    await world.advance(3_000)
    expect(statusOf(replica).missingVoters).toEqual([2])
    await world.until('its removal', () => statusOf(replica).members.length === 1, 70_000)

    expect(statusOf(replica).missingVoters).toEqual(missing)
  })
})

test('three replicas keep their votes while their leader restarts after an exception', async () => {
  const { world, service, deployment, leader, other } = await running('bucket', 3)
  await world.advance(50_000)
  const { configurationVersion } = statusOf(other.replica)
  await service.exit(leader)
  await world.advance(6_000)
  await service.start(leader)
  await world.until('all three', () => deployment.pods.every(({ replica }) => replica.isReady))

  expect(statusOf(other.replica).configurationVersion).toBe(configurationVersion)
})

test('a leader that is handing over promises no failover', async () => {
  const { world, service, leader } = await running('bucket', 3)
  const tolerated = (): number => statusOf(leader.replica).failuresTolerated
  expect(tolerated()).toBe(1)
  const closed = service.close(leader)
  await world.advance(5)

  expect([statusOf(leader.replica).role, tolerated()]).toEqual(['leader', 0])
  await closed
})

test('an idle pair makes at most nine requests a minute to a bucket', async () => {
  const { world, deployment } = await running('bucket')
  const { requestCount } = deployment.bucket
  await world.advance(240_000)

  expect(deployment.bucket.requestCount - requestCount).toBeLessThanOrEqual(36)
})
