/** F22: a replica whose application is shutting down gives up its vote, and keeps its sessions. */
import { Lock } from 'conclave/recipes'
import { describe, expect, test } from 'vitest'
import { onDatabase } from './registry/steps.ts'
import { settled, statusOf } from './steps.ts'
import type { Replica, World } from './world.ts'

/** Announces the stop, and waits until the replica is an observer whose session was certain all the time. */
async function giveUpVote(world: World, replica: Replica): Promise<void> {
  const session = await replica.peer.session()
  await session.create('/running', '', { mode: 'ephemeral' })
  const certain = session.certain()
  replica.inside.started.peer.announceStop()
  await world.until('it is an observer', () => statusOf(replica).role === 'observer', 2_000)
  await world.advance(6_000)
  await session.set('/running', 'still')

  expect([statusOf(replica).role, certain.aborted]).toEqual(['observer', false])
}

/** Each replica makes a call a second, of which the oracle sees two in three. */
async function expectWritesSoon(world: World): Promise<void> {
  const { oracle, nowMs } = world
  const { onWritten } = oracle
  let hasWritten = false
  oracle.onWritten = (write) => {
    onWritten(write)
    hasWritten ||= write.sentMs > nowMs
  }
  await world.until('a later write is answered', () => hasWritten, 3_000)
}

describe.each([0, 1])('F22: replica %i of a pair on a database', (index) => {
  test('leaves the other as the only voter, which needs no election after the kill', async () => {
    const deployment = await onDatabase(2)
    const { world, service } = deployment
    await deployment.becomePair()
    const [stopping, other] = [deployment.pods[index]!, deployment.pods[1 - index]!]
    await giveUpVote(world, stopping.replica)
    const { epoch } = statusOf(other.replica)
    service.lose(stopping)
    await expectWritesSoon(world)

    expect(statusOf(other.replica).epoch).toBe(epoch)
    await service.add()
    await deployment.becomePair()
  })

  test('keeps taking turns at a lock with the other while its vote moves', async () => {
    const deployment = await onDatabase(2)
    const { world } = deployment
    await deployment.becomePair()
    const turns = [0, 0]
    let isOver = false
    const loops = deployment.pods.map(async ({ replica }, at) => {
      const lock = new Lock(await replica.peer.session(), '/till')
      while (!isOver) {
        await lock.run(() => world.sleep(20))
        turns[at]! += 1
      }
    })
    await world.advance(500)
    deployment.pods[index]!.replica.inside.started.peer.announceStop()
    for (let round = 0; round < 8; round += 1) {
      const before = [...turns]
      await world.until(
        'both have had a turn',
        () => turns.every((count, at) => count > before[at]!),
        1_000,
      )
      await world.advance(250)
    }
    isOver = true
    await world.during(Promise.all(loops))

    expect(world.voters).toHaveLength(1)
  })

  test('gets its vote back if the other leaves first', async () => {
    const deployment = await onDatabase(2)
    await deployment.becomePair()
    const [stopping, other] = [deployment.pods[index]!, deployment.pods[1 - index]!]
    await giveUpVote(deployment.world, stopping.replica)
    await deployment.retire([other])
    await expectWritesSoon(deployment.world)

    expect(statusOf(stopping.replica).role).toBe('leader')
  })
})

test('F22: the only voter gives its vote to the observer, which outlasts its kill', async () => {
  const world = await settled(2, { voters: 1 })
  const stopping = world.leader!
  await giveUpVote(world, stopping)
  world.lose(stopping)
  await expectWritesSoon(world)

  expect(world.running.map((one) => statusOf(one).role)).toEqual(['leader'])
})

test('F22: replicas that all stop continue to serve', async () => {
  const deployment = await onDatabase(2)
  await deployment.becomePair()
  for (const { replica } of deployment.pods.toReversed()) replica.inside.started.peer.announceStop()
  await deployment.world.advance(5_000)
  await expectWritesSoon(deployment.world)

  expect(deployment.world.leader).toBeDefined()
})
