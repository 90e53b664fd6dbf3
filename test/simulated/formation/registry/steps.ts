/** The steps that the scenarios with a registry have in common. */
import type { Pod } from '../recovery/service.ts'
import { newWorld } from '../steps.ts'
import type { Policy } from '../world.ts'
import { Deployment } from './deployment.ts'

export async function deployed(count: number, policy?: Policy): Promise<Deployment> {
  const deployment = new Deployment(newWorld(), policy)
  await deployment.service.addMany(count)
  await deployment.settle()
  await deployment.world.advance(6_000)
  return deployment
}

export async function onDatabase(count: number, policy?: Policy): Promise<Deployment> {
  const deployment = new Deployment(newWorld(), policy).onDatabase()
  await deployment.service.addMany(count)
  await deployment.settle()
  await deployment.world.advance(3_000)
  return deployment
}

/** One voter and one observer, which can take over only after the hold. */
export const deployedWithObserver = (policy?: Policy): Promise<Deployment> =>
  deployed(2, { voters: 1, ...policy })

export const waitOf = ({ replica }: Pod): string | undefined => replica.peer.status().waitsFor
export const ownersIn = ({ bucket }: Deployment): readonly number[] => bucket.head?.lineage ?? []

/** Waits until another ensemble has owned the head for long enough to write. */
export async function replaced(deployment: Deployment, withinMs = 45_000): Promise<void> {
  const { world } = deployment
  await world.until('the next owner', () => ownersIn(deployment).length > 1, withinMs)
  await world.advance(3_000)
}
