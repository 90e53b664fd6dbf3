/** The steps and questions that the scenarios of the archive have in common. */
import { Service, type Pod } from '../recovery/service.ts'
import { has } from '../recovery/steps.ts'
import { newWorld } from '../steps.ts'
import type { Policy } from '../world.ts'
import { Auditor } from './auditor.ts'
import { Bucket } from './bucket.ts'

export type Backed = Service & { readonly bucket: Bucket; readonly auditor: Auditor }

export async function backedUp(policy?: Policy): Promise<Backed> {
  const world = newWorld()
  world.writeMs = 2_000
  const bucket = new Bucket(world)
  const service = new Service(world, policy ?? {}, bucket)
  const auditor = new Auditor(service, bucket)
  await service.addMany(3)
  await world.settle()
  await world.until('a chain', () => auditor.saved.length > 0)
  return Object.assign(service, { bucket, auditor })
}

export async function stopAll(service: Service): Promise<readonly Pod[]> {
  const pods = service.running
  await Promise.all(pods.map((pod) => service.close(pod)))
  for (const pod of pods) service.unlist(pod)
  return pods
}

export function loseAll(service: Service): void {
  for (const pod of service.running) service.lose(pod)
}

/** Starts three pods that neither find nor reach the running ones. */
export async function addStrangers(service: Service): Promise<readonly Pod[]> {
  const { running, world } = service
  service.dns.apart = running
  const added = await service.addMany(3)
  world.cutOff(
    running.map(({ replica }) => replica),
    added.map(({ replica }) => replica),
  )
  return added
}

export const backupIn = ({ world }: Service) => world.leader!.peer.status().backup!
export const allHave = ({ running }: Service, path: string): boolean =>
  running.every((pod) => has(pod, path))
