/** The steps and questions that the scenarios of formation have in common. */
import type { Status } from 'conclave'
import { onTestFinished } from 'vitest'
import { World, type Policy, type Replica } from './world.ts'

export function newWorld(seed = 1, maxId?: number): World {
  const world = new World(seed, maxId)
  onTestFinished(() => world.end())
  return world
}

export async function settled(count: number, policy?: Policy, seed = 1): Promise<World> {
  const world = newWorld(seed)
  await world.addMany(count, policy)
  await world.settle(policy?.voters)
  return world
}

export const statusOf = (replica: Replica): Status => replica.peer.status()
export const ensemblesIn = (world: World): number[] => [
  ...new Set(world.statuses.map((one) => one.ensembleId)),
]
export const waitsIn = (world: World): unknown[] => [
  ...new Set(world.statuses.map((one) => one.waitsFor)),
]
export const portsOf = (replicas: readonly Replica[]): number[] =>
  replicas.map(({ place }) => place)
export const followersIn = (world: World): Replica[] =>
  world.voters.filter((one) => one !== world.leader)

/** Closes the replicas at once, and deletes their disks. */
export async function retire(world: World, replicas: readonly Replica[]): Promise<void> {
  await Promise.all(replicas.map((one) => world.close(one).then(() => world.lose(one))))
}

export async function addReady(world: World, policy?: Policy): Promise<Replica> {
  const replica = await world.add(policy)
  await world.until('the newcomer is ready', () => statusOf(replica).ready)
  return replica
}
