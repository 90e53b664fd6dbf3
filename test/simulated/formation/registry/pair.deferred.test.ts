/** U12 to U14: either of two replicas continues alone, and never both. The oracle and the wardens fail each scenario with two histories. */
import { describe, expect, test } from 'vitest'
import { viewOf } from '../oracle.ts'
import type { Pod } from '../recovery/service.ts'
import { create, epochIn, has, reopeningsIn, writes } from '../recovery/steps.ts'
import { newWorld, statusOf } from '../steps.ts'
import { Deployment } from './deployment.ts'
import { promises } from './promises.ts'
import { deployed, deployedWithObserver, ownersIn } from './steps.ts'

type Pair = Deployment & { readonly leader: Pod; readonly other: Pod }

async function paired(originOf?: (pod: Pod) => string): Promise<Pair> {
  const deployment = new Deployment(newWorld())
  if (originOf !== undefined) deployment.bucket.originOf = originOf
  await deployment.service.addMany(2)
  await deployment.world.until('a chain', () => deployment.auditor.saved.length > 0)
  return untilPair(deployment, 15_000)
}

async function untilPair(deployment: Deployment, withinMs: number): Promise<Pair> {
  await deployment.world.until('a pair', () => deployment.isPair, withinMs)
  const [leader, other] = deployment.pods as [Pod, Pod]
  return Object.assign(deployment, { leader, other })
}

/** Freezes the follower until the leader has continued alone. No upload shows that the follower is behind. */
async function leaveBehind(pair: Pair): Promise<void> {
  const { world, bucket, leader, other } = pair
  world.isWriting = false
  await world.advance(500)
  bucket.uploadMs = 50_000
  // A frozen peer would still hear the leader's probes, and so learn of its demotion.
  pair.cutOff([other])
  other.replica.pause()
  await world.until('the leader alone', () => statusOf(leader.replica).pair === undefined, 4_000)
}

describe('U12: one of two continues', () => {
  test.each(['leader', 'other'] as const)(
    'after a kill of the %s, with every write',
    async (who) => {
      const pair = await paired()
      const { service, leader, other } = pair
      const survivor = who === 'leader' ? other : leader
      const session = await survivor.replica.peer.session()
      await create(pair[who], '/last')
      service.lose(pair[who])

      expect(await writes(pair.world, survivor, who === 'leader' ? 1_750 : 750)).toBe(true)
      await pair.world.advance(12_000)
      expect([has(survivor, '/last'), session.state]).toEqual([true, 'connected'])
      expect(reopeningsIn(service)).toEqual([])
    },
  )

  test('in a partition, under the same leader, and they pair again afterwards', async () => {
    const pair = await paired()
    const { world, service, leader, other } = pair
    const epoch = epochIn(service)
    pair.cutOff([other])

    expect(await writes(pair.world, other, 8_000)).toBe(false)
    expect([world.leader, epochIn(service)]).toEqual([leader.replica, epoch])
    world.heal()
    await untilPair(pair, 5_000)
    // The first vote does not count in the new pair.
    pair.cutOff([leader])
    pair.denyBucket([leader])
    expect([
      await writes(pair.world, other, 4_000),
      await writes(pair.world, leader, 2_000),
    ]).toEqual([true, false])
  })

  test('although both ask, and the first request arrives last', async () => {
    const pair = await paired()
    const { bucket, leader, other } = pair
    bucket.delayMsOf = (pod) => (pod === leader ? 3_000 : 0)
    pair.cutOff([other])

    expect([
      await writes(pair.world, other, 4_000),
      await writes(pair.world, leader, 4_000),
    ]).toEqual([true, false])
  })

  test.each(['leader', 'other'] as const)('while the disk of the %s hangs', async (who) => {
    const pair = await paired()
    pair.world.stall(pair[who].replica, Infinity)
    await pair.world.advance(100)

    expect(await writes(pair.world, who === 'leader' ? pair.other : pair.leader, 6_000)).toBe(true)
  })

  test('while the admission of a third is uncommitted', async () => {
    const pair = await paired()
    const { world, service, leader, other } = pair
    world.stall(other.replica, Infinity)
    world.lookMs = 10
    await service.add()
    await world.until('a change', () => viewOf(leader.replica).configurationBefore !== null)
    service.lose(other)

    expect(await writes(pair.world, leader, 750)).toBe(true)
    expect(world.covered).toContain('a casting vote for two versions')
  })

  test('after both were killed, and only the follower restarts', async () => {
    const pair = await paired()
    const { service, leader, other } = pair
    service.lose(leader)
    await pair.restart(other)

    expect(await writes(pair.world, other, 3_000)).toBe(true)
  })

  test('although the head has missed their last election', async () => {
    const pair = await paired()
    const { world, service, leader } = pair
    pair.denyBucket(pair.pods, 'refuses')
    await leader.replica.peer.handOver()
    await world.advance(500)
    service.lose(pair.pods[0]!)
    pair.denyBucket([])

    expect(await writes(pair.world, leader, 3_000)).toBe(true)
  })

  test.each([1, 2])('although request %i for the vote gets no answer', async (number) => {
    const pair = await paired()
    let count = 0
    await pair.world.advance(4_000)
    pair.bucket.outageOf = (pod, key) =>
      pod === pair.other && key === 'head' && (count += 1) === number ? 'hangs' : undefined
    pair.service.lose(pair.leader)

    expect(await writes(pair.world, pair.other, 5_000)).toBe(true)
  })

  test('at once after a rollout', async () => {
    const pair = await paired()
    await pair.rollOut()
    const { leader, other } = await untilPair(pair, 500)
    pair.service.lose(leader)

    expect(await writes(pair.world, other, 2_000)).toBe(true)
  })

  test('after the second loss of three, and both count as missing until they are replaced', async () => {
    const deployment = await deployed(3)
    const { world, service, pods } = deployment
    const [first, second, third] = pods as [Pod, Pod, Pod]
    // Until then, a voter may be a script.
    await world.advance(60_000)
    const ids = [third.replica.id, first.replica.id]
    service.lose(third)
    await untilPair(deployment, 5_000)
    await world.until('its removal', () => statusOf(second.replica).members.length === 2)
    service.lose(first)

    expect(await writes(deployment.world, second, 2_000)).toBe(true)
    expect(statusOf(second.replica).missingVoters).toEqual(ids)
    await service.add()
    await untilPair(deployment, 3_000)
    expect(statusOf(second.replica).missingVoters).toHaveLength(1)
    await service.add()
    await world.until('three voters', () => world.voters.length === 3)
    expect(statusOf(second.replica).missingVoters).toBeUndefined()
  })

  test('as the manual promises for a freeze', async () => {
    const pair = await paired()
    await promises['one of two replicas freezes, or is cut off'](pair)
    pair.calmDown()
    await pair.settle()

    expect(ownersIn(pair)).toHaveLength(1)
  })
})

describe('U12: a replica that has missed writes does not continue', () => {
  test('after the winner has renewed the head', async () => {
    const pair = await paired()
    const { world, bucket, service, leader, other } = pair
    await leaveBehind(pair)
    const { counter } = bucket.head!
    await world.until('a renewal', () => bucket.head!.counter > counter)
    service.crash(leader)
    bucket.uploadMs = 0
    other.replica.resume()

    expect(await writes(pair.world, other, 6_000)).toBe(false)
  })

  test('after the vote of a later pair has replaced the record', async () => {
    const pair = await paired()
    const { world, bucket, service, leader, other } = pair
    await leaveBehind(pair)
    const [{ chain }, objects] = [bucket.head!, bucket.dump()]
    bucket.uploadMs = 0
    const third = await service.add()
    pair.cutOff([other])
    await world.until('a vote', () => statusOf(leader.replica).pair !== undefined)
    service.lose(third)
    expect(await writes(pair.world, leader, 8_000)).toBe(true)
    service.crash(leader)
    // Only the record shows that the follower is behind.
    for (const key of bucket.dump().keys()) if (!objects.has(key)) bucket.place.objects.delete(key)
    bucket.setBack({ ...bucket.head!, chain })
    other.replica.resume()

    expect(await writes(pair.world, other, 6_000)).toBe(false)
  })

  test('but restores the bucket without a hold once the winner has stopped in order', async () => {
    const pair = await paired()
    const { service, leader, other } = pair
    service.crash(other)
    await create(leader, '/alone')
    await pair.retire([leader])
    await service.start(other)
    await service.timeToWrite(20_000)

    expect(has(other, '/alone')).toBe(true)
  })

  test('as one of three', async () => {
    const deployment = await deployed(3)
    const third = deployment.pods[2]!
    deployment.cutOff([third])
    deployment.denyBucket(deployment.pods.slice(0, 2))

    expect(await writes(deployment.world, third, 6_000)).toBe(false)
  })
})

describe('the votes of two replicas', () => {
  test('come back later each time that one process stalls, and at once for a new one', async () => {
    const pair = await paired()
    const { world, service, other } = pair
    const waitsMs: number[] = []
    while (waitsMs.length < 3) {
      other.replica.pause()
      await world.advance(2_000)
      other.replica.resume()
      const fromMs = world.nowMs
      await untilPair(pair, 10_000)
      waitsMs.push(world.nowMs - fromMs)
    }

    expect(waitsMs[2]).toBeGreaterThan(6_000)
    service.crash(other)
    await world.advance(1_000)
    await service.start(other)
    await untilPair(pair, 1_500)
  })

  test('stay with a follower that has taken the casting vote of a leader that wakes', async () => {
    const pair = await paired()
    const { world, bucket, service, leader, other } = pair
    await create(leader, '/first')
    // The leader's log is longer, so it wins the election.
    pair.cutOff([other])
    pair.denyBucket([leader], 'refuses')
    create(leader, '/second').catch(() => undefined)
    const { onHead } = bucket
    bucket.onHead = (head, before, pod) => {
      onHead(head, before, pod)
      if (head.pairing?.vote === undefined) return
      bucket.onHead = onHead
      throw new Error('ECONNRESET')
    }
    await world.until('a vote', () => bucket.head?.pairing?.vote !== undefined)
    pair.denyBucket(pair.pods, 'refuses')
    world.heal()
    await world.until('the same leader', () => statusOf(other.replica).leader === leader.replica.id)
    const { configurationVersion } = statusOf(other.replica)
    pair.denyBucket([])
    await world.until(
      'a change',
      () => statusOf(other.replica).configurationVersion > configurationVersion,
    )
    await world.advance(250)
    expect(world.leader).toBe(leader.replica)
    expect(statusOf(other.replica).changes[0]?.cause).toBe('the pair needs a new casting vote')
    service.lose(leader)

    expect(await writes(pair.world, other, 3_000)).toBe(true)
  })

  test.each(['leader', 'other'] as const)('release the %s quickly when it leaves', async (who) => {
    const pair = await paired()
    const fromMs = pair.world.nowMs
    await pair.service.close(pair[who])

    expect(pair.world.nowMs - fromMs).toBeLessThan(who === 'leader' ? 1_000 : 500)
    expect(pair.world.statuses).toMatchObject([{ ready: true, members: [{ role: 'voter' }] }])
    expect(pair.world.statuses[0]!.missingVoters).toBeUndefined()
  })

  test.each([0, 1, 2])('let any two of three that stop together restart: not %i', async (lost) => {
    const deployment = await deployed(3)
    const { world, service, pods } = deployment
    await Promise.all(
      pods.toReversed().map((pod, at) => world.sleep(at * 300).then(() => service.close(pod))),
    )
    for (const pod of pods.toSpliced(lost, 1)) await service.start(pod)
    await service.timeToWrite(5_000)

    expect(reopeningsIn(service)).toEqual([])
  })

  test('tolerate no failure while the bucket is down', async () => {
    const pair = await paired()
    pair.denyBucket(pair.pods, 'refuses')
    await pair.world.advance(16_000)

    for (const status of pair.world.statuses) {
      expect(status.failuresTolerated).toBe(0)
      expect(status.pair?.failure).toContain('cannot use')
    }
  })

  test('stay with one of them with voters=1', async () => {
    const { world } = await deployedWithObserver()

    expect(statusOf(world.leader!).changes.map(({ cause }) => cause)).toEqual([
      'peer 2 joins',
      'bootstrap',
    ])
  })
})

describe('U13: a pair belongs to one head', () => {
  test('which each voter may reach at another URL', async () => {
    const pair = await paired(({ port }) => `proxy${port}`)
    pair.service.lose(pair.leader)

    expect(await writes(pair.world, pair.other, 2_000)).toBe(true)
  })

  test('so a replica that restarts on a copy gets no vote there', async () => {
    const pair = await paired()
    const { world, bucket, leader, other } = pair
    bucket.makeCopy()
    bucket.originOf = (pod) => (pod === other ? 'copy' : 'bucket')
    leader.replica.pause()
    await pair.restart(other)

    expect(await writes(pair.world, other, 6_000)).toBe(false)
    leader.replica.resume()
    await world.advance(8_000)
    expect(statusOf(pair.pods[1]!.replica).pair?.failure).toContain('not known to share')
  })

  test('and a leader on a copy does not trust the alias in it', async () => {
    const pair = await paired(({ port }) => `proxy${port}`)
    const { world, bucket, leader, other } = pair
    bucket.makeCopy()
    bucket.originOf = (pod) => (pod === leader ? 'copy' : `proxy${pod.port}`)
    pair.denyBucket(pair.pods, 'refuses')
    await pair.restart(leader)
    await world.until('a leader', () => world.statuses.some(({ role }) => role === 'follower'))
    await world.advance(500)
    if (world.leader !== leader.replica) await other.replica.peer.handOver()
    pair.denyBucket([])
    await world.advance(12_000)

    expect(statusOf(leader.replica).failuresTolerated).toBe(1)
    expect(statusOf(other.replica).pair?.failure).toContain('not known to share')
  })

  test('so an emptied bucket gives a vote only once the pair names its new head', async () => {
    const pair = await paired()
    const { world, bucket, service, leader, other } = pair
    const { configurationVersion } = statusOf(other.replica)
    bucket.empty()
    await world.until('a head', () => bucket.head !== null)
    await world.advance(1_000)
    expect(statusOf(other.replica).configurationVersion).toBe(configurationVersion + 1)
    service.lose(leader)

    expect(await writes(pair.world, other, 2_000)).toBe(true)
  })
})

describe('U14: a head that is set back', () => {
  test('gives no second vote once the winner has uploaded again', async () => {
    const pair = await paired()
    const { world, bucket, service, leader, other } = pair
    const earlier = bucket.head!
    pair.cutOff([other])
    other.replica.pause()
    await world.advance(3_000)
    bucket.setBack(earlier)
    await world.until(
      'an upload',
      () => bucket.head!.chain!.end.last > viewOf(other.replica).lastLogged,
    )
    service.crash(leader)
    other.replica.resume()

    expect(await writes(pair.world, other, 6_000)).toBe(false)
  })

  test.each(['the same epoch', 'an earlier epoch'])(
    'makes no lasting second owner in %s',
    async (which) => {
      const pair = await paired()
      const { world, bucket, service, leader, other } = pair
      const earlier = bucket.head!
      // An upload of the winner would prevent the second vote.
      world.isWriting = false
      await world.advance(500)
      bucket.uploadMs = 8_000
      pair.cutOff([leader])
      if (which === 'the same epoch') service.crash(leader)
      else leader.replica.pause()
      await world.until('a vote', () => statusOf(other.replica).role === 'leader', 4_000)
      await world.advance(1_000)
      pair.setHeadBack(earlier)
      if (which === 'the same epoch') await service.start(leader)
      else leader.replica.resume()
      await world.until('a second vote', () => world.oracle.isForked, 5_000)
      bucket.uploadMs = 0
      await world.advance(12_000)
      expect(world.statuses.filter(({ ready }) => ready)).toHaveLength(1)
      world.isWriting = true
      world.heal()
      await pair.settleAfterFork(25_000)

      expect(reopeningsIn(service)).toEqual(['set-aside'])
    },
  )
})
