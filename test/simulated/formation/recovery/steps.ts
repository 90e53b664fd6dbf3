/** The steps and questions that the scenarios of automatic recovery have in common. */
import { expect } from 'vitest'
import { Bucket } from '../archive/bucket.ts'
import { viewOf } from '../oracle.ts'
import { newWorld, waitsIn } from '../steps.ts'
import type { Policy, World } from '../world.ts'
import { Service, type Pod } from './service.ts'

export async function deployed(count = 3, policy?: Policy): Promise<Service> {
  const world = newWorld()
  const service = new Service(world, policy ?? {}, new Bucket(world))
  await service.addMany(count)
  await world.settle()
  await world.advance(3_000)
  return service
}

export const three = ({ running }: Service): [Pod, Pod, Pod] => [...running] as [Pod, Pod, Pod]
export const epochIn = ({ world }: Service): number => viewOf(world.leader!).currentEpoch
export const reopeningsIn = ({ reopenings }: Service): string[] =>
  reopenings.map(({ type }) => type)
export const has = ({ replica }: Pod, path: string): boolean =>
  replica.inside.started.core.replica.tree.get(path) !== undefined
export const allWaitFor = ({ world }: Service, text: string): void => {
  for (const waitsFor of waitsIn(world)) expect(waitsFor).toContain(text)
}

export async function create(
  { replica }: Pod,
  path: string,
  sessionTimeoutMs = 3_000,
): Promise<void> {
  await (await replica.peer.session({ sessionTimeoutMs })).create(path)
}

/** Loses all but the first pod, and adds as many new ones. */
export async function loseMajority(service: Service, policy?: Policy): Promise<Pod> {
  const [survivor, ...others] = service.running
  for (const pod of others) service.lose(pod)
  await service.addMany(others.length, policy)
  return survivor!
}

/** Returns true if the pod can write within this time. */
export function writes(world: World, pod: Pod, withinMs: number): Promise<boolean> {
  let hasWritten = false
  create(pod, `/at-${pod.port}-${world.nowMs}`).then(
    () => (hasWritten = true),
    () => undefined,
  )
  return world.reaches(() => hasWritten, withinMs)
}
