/** Runs the flows against a shop of this checkout, or with replicas of the last release. */
import { fileURLToPath } from 'node:url'
import { bundled } from '../../../../support/processes/one-file.ts'
import { releasedProgram } from '../../released-program.ts'
import { failedFlows } from './flows.ts'
import type { ShopRequest, Via } from './shop-process.ts'
import { startShop, type Shop } from './shop.ts'
import type { Framework } from './sites.ts'

export type Version = 'current' | 'released'

/** Returns the path of a program that is bundled with this version. */
async function programOf(entry: string, version: Version): Promise<string> {
  return version === 'current' ? bundled(entry) : fileURLToPath(await releasedProgram(entry))
}

export async function shopOf(
  versions: readonly Version[],
  delayMs: number,
): Promise<Shop<ShopRequest>> {
  const entry = 'test/system/acceptance/stores/flows/shop-process.ts'
  return startShop(await Promise.all(versions.map((one) => programOf(entry, one))), delayMs)
}

/** Serves a site on each of the replicas, and returns the flows that fail there. */
export async function failuresAt(
  { replicas }: Pick<Shop<ShopRequest>, 'replicas'>,
  framework: Framework,
  via: Via,
  count: number,
): Promise<string[]> {
  const ports = replicas.map((one) => one.ask<number>({ type: 'serve', framework, via }))
  return failedFlows(await Promise.all(ports), count)
}
