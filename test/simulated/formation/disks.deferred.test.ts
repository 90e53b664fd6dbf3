/** A replica whose disk hangs says so, and loses its vote and its traffic. One whose disk is only slow keeps both. */
import { describe, expect, test } from 'vitest'
import { deployed } from './registry/steps.ts'
import { followersIn, settled, statusOf } from './steps.ts'
import type { World } from './world.ts'

const toleratedIn = ({ statuses }: World): number[] => statuses.map((one) => one.failuresTolerated)

/** Lets time pass, and expects that `/readyz` of every replica passes throughout. */
async function expectAllInService(world: World, forMs: number): Promise<void> {
  for (let ms = 0; ms < forMs; ms += 200) {
    await world.advance(200)
    for (const replica of world.running) expect(await world.isInService(replica)).toBe(true)
  }
}

describe('a disk that hangs', () => {
  test.each(['follower', 'leader'])(
    'F20: the %s says so, and is out of service until the disk answers',
    async (role) => {
      const world = await settled(3)
      const hung = role === 'leader' ? world.leader! : followersIn(world)[0]!

      world.stall(hung, Infinity)
      await world.advance(14_000)

      for (let count = 0; count < 30; count += 1) {
        expect(await world.isInService(hung)).toBe(false)
        await world.advance(200)
      }
      expect(statusOf(hung).diskFailure).toContain('the disk has not confirmed a write')
      expect(toleratedIn(world)).toEqual([0, 0, 0])
      world.stall(hung, 0)
      await world.settle()
      expect(statusOf(hung).diskFailure).toBeUndefined()
      await expectAllInService(world, 1_000)
    },
  )

  test.each(['follower', 'leader'])('F12: the vote of a %s moves to an observer', async (role) => {
    const world = await settled(4)
    const hung = role === 'leader' ? world.leader! : followersIn(world)[0]!

    world.stall(hung, Infinity)
    await world.advance(17_000)

    expect(world.voters).toHaveLength(3)
    expect(world.voters).not.toContain(hung)
    expect(statusOf(world.leader!).failuresTolerated).toBe(1)
    expect(await world.isInService(hung)).toBe(false)
    const version = statusOf(world.leader!).configurationVersion
    await world.advance(10_000)
    expect(statusOf(world.leader!).configurationVersion).toBe(version)
    world.stall(hung, 0)
    await world.settle()
  })

  test('F20: the follower does not collect pages without a limit', async () => {
    const world = await settled(3)
    const hung = followersIn(world)[0]!
    const session = await world.leader!.peer.session()
    world.stall(hung, Infinity)
    await world.advance(12_000)

    for (let count = 0; count < 6; count += 1)
      await session.create(`/large-${count}`, 'x'.repeat(900_000))
    await world.advance(3_000)

    expect(statusOf(hung).reason).toContain('too many pages wait')
    expect(await world.isInService(hung)).toBe(false)
    world.stall(hung, 0)
    await world.settle()
  })

  test('F10: a voter that leaves does not count on it', async () => {
    const deployment = await deployed(3)
    const { world, pods } = deployment
    const [, hung, leaving] = pods
    world.stall(hung!.replica, Infinity)
    await world.advance(17_000)

    await deployment.retire([leaving!])

    const count = world.oracle.writeCount
    await world.until('a write', () => world.oracle.writeCount > count, 3_000)
  })

  test('F20: nobody is out of service while no quorum commits', async () => {
    const world = await settled(4)
    const [first, second] = followersIn(world)

    world.stall(first!, Infinity)
    await world.advance(3_000)
    world.stall(second!, Infinity)
    await world.advance(12_000)

    await expectAllInService(world, 5_000)
    expect(statusOf(first!).diskFailure).toBeDefined()
  })
})

describe('a disk that is only slow', () => {
  test('F20: one follower keeps its vote and its traffic', async () => {
    const world = await settled(4)
    const slow = followersIn(world)[0]!

    world.stall(slow, 7_000)

    await expectAllInService(world, 30_000)
    expect(world.voters).toContain(slow)
  })

  test.each([1_000, 4_000, 15_000, Infinity])(
    'F20: at %d ms for each sync of all replicas, all stay in service',
    async (syncMs) => {
      const world = await settled(3)

      for (const replica of world.running) world.stall(replica, syncMs)

      await expectAllInService(world, 35_000)
      for (const replica of world.running) world.stall(replica, 0)
      await world.settle()
    },
  )
})
