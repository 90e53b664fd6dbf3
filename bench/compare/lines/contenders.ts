/** The running systems that one group of lines compares. */
import type { Ensemble } from '../../../test/support/processes/ensemble.ts'
import type { ServiceProcess } from '../../../test/support/processes/service-process.ts'
import { benchDirectory } from '../../harness.ts'
import type { LoadRequest } from '../load/requests.ts'
import type { System } from '../systems/system.ts'

export interface Contender {
  readonly name: string
  readonly ensemble: Ensemble<object>
  readonly load: ServiceProcess<LoadRequest>
}

/** Returns the ports for clients, the leader's first. */
export async function portsOf(ensemble: Ensemble<object>): Promise<readonly number[]> {
  const leader = ensemble.members.indexOf(await ensemble.leader())
  const ports = ensemble.members.map(({ clientPort }) => clientPort)
  return [...ports.slice(leader), ...ports.slice(0, leader)]
}

/**
 * Starts all systems, and ends them after `use`. They run at the same time, so that each round can measure all
 * of them: on a shared machine, only results from the same minute can be compared.
 */
export async function withContenders<Result>(
  systems: readonly System[],
  use: (contenders: readonly Contender[]) => Promise<Result>,
): Promise<Result> {
  const started: Contender[] = []
  try {
    for (const system of systems) {
      const ensemble = await system.found(benchDirectory())
      started.push({ name: system.name, ensemble, load: await system.startLoad() })
    }
    return await use(started)
  } finally {
    await Promise.all(started.flatMap(({ ensemble, load }) => [load.kill(), ensemble.end()]))
  }
}

/** Measures each contender once per round. Returns the results of all rounds by name. */
export async function inRounds<Result>(
  contenders: readonly Contender[],
  rounds: number,
  measure: (contender: Contender) => Promise<Result>,
): Promise<Readonly<Record<string, readonly Result[]>>> {
  const results = Object.fromEntries(contenders.map(({ name }) => [name, [] as Result[]]))
  for (let round = 0; round < rounds; round += 1) {
    for (const contender of contenders) {
      const { name } = contender
      try {
        results[name]?.push(await measure(contender))
      } catch (error) {
        throw new Error(`${name}: ${String(error)}`, { cause: error })
      }
    }
  }
  return results
}
