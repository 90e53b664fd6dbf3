import { ReplicaBuilder, type Checkpoint } from '@conclave/core/internal'
import { CorruptionError } from '@conclave/storage'
import { inspectBackup } from 'conclave/backup'
import { expect, test } from 'vitest'
import { HeldWorld } from '../local/held-world.ts'

test('D2: a peer that cannot rebuild its snapshot serves on, and writes only full checkpoints until one succeeds', async () => {
  const world = new HeldWorld({ limits: { checkpointZnodes: 1 } })
  const settled = async <T>(call: Promise<T>): Promise<T> =>
    (await Promise.all([call, world.run()]))[0]
  const session = await settled(world.peer.session())
  await settled(session.create('/first', 'old'))
  const { snapshotUpTo } = world.driver.core
  const failures = [new CorruptionError('a bad block'), new Error('no space')]
  const checkpoints: Checkpoint[] = []
  world.snapshot.write = (checkpoint) => {
    checkpoints.push(checkpoint)
    const failure = failures.shift()
    return failure === undefined ? new Promise(() => undefined) : Promise.reject(failure)
  }

  await settled(session.create('/second'))
  await settled(session.create('/third'))

  expect(checkpoints.map(({ isFull }) => isFull)).toEqual([false, true])
  expect(world.driver.core.snapshotUpTo).toBe(snapshotUpTo)
  await expect(settled(inspectBackup(world.peer.backup()))).rejects.toThrow('no space')

  await world.run(6_400)
  await settled(session.set('/first', 'changed during the rebuild'))
  await settled(session.delete('/second'))

  const builder = new ReplicaBuilder()
  builder.add(checkpoints[2]!.take(Infinity))
  const { tree } = builder.finish(checkpoints[2]!.summary)
  expect(tree.childrenOf('/')).toEqual(['first', 'second', 'third', 'zookeeper'])
})

test('a close tries a failed rebuild once more, without waiting for its delay', async () => {
  const world = new HeldWorld({ limits: { checkpointZnodes: 1 } })
  const [session] = await Promise.all([world.peer.session(), world.run()])
  const failures = [new CorruptionError('a bad block'), new Error('no space')]
  const written: Checkpoint[] = []
  world.snapshot.write = async (checkpoint) => {
    const failure = failures.shift()
    if (failure !== undefined) throw failure
    checkpoint.take(Infinity)
    written.push(checkpoint)
  }
  await Promise.all([session.create('/only-in-memory'), world.run()])
  expect([failures, written]).toEqual([[], []])

  await Promise.all([world.peer.close(), world.run()])

  expect(written[0]?.isFull).toBe(true)
})
