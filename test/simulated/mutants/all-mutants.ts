/** All mutants of the catalogue. */
import { accessMutants } from './catalogue/access.ts'
import { agreementMutants } from './catalogue/agreement.ts'
import { archiveMutants } from './catalogue/archive.ts'
import { assertionMutants } from './catalogue/assertions.ts'
import { saveMutants } from './catalogue/saves.ts'
import { ownerMutants } from './catalogue/owners.ts'
import { failoverMutants } from './catalogue/failovers.ts'
import { pairMutants } from './catalogue/pairs.ts'
import { databaseMutants } from './catalogue/databases.ts'
import { identityMutants } from './catalogue/identity.ts'
import { registryMutants } from './catalogue/registry.ts'
import { mutantsBeyondSimulation } from './catalogue/beyond-simulation.ts'
import { channelAndKeyMutants } from './catalogue/channels-and-keys.ts'
import { directChannelMutants } from './catalogue/direct-channels.ts'
import { checkerMutants } from './catalogue/checkers.ts'
import { formationMutants } from './catalogue/formation.ts'
import { mutantsFoundBySeeds } from './catalogue/found-by-seeds.ts'
import { endingMutants } from './catalogue/endings.ts'
import { durableWorkMutants } from './catalogue/durable-work.ts'
import { freeLockMutants } from './catalogue/free-locks.ts'
import { healingMutants } from './catalogue/healing.ts'
import { interruptionMutants } from './catalogue/interruptions.ts'
import { jobMutants } from './catalogue/jobs.ts'
import { lockTableMutants } from './catalogue/lock-table.ts'
import { memberMutants } from './catalogue/members.ts'
import { memoryMutants } from './catalogue/memory.ts'
import { moveMutants, returnMutants } from './catalogue/moves.ts'
import { namespaceMutants } from './catalogue/namespace.ts'
import { ownMutants } from './catalogue/own.ts'
import { storedScheduleMutants } from './catalogue/stored-schedules.ts'
import { readLeaseMutants } from './catalogue/read-leases.ts'
import { reapingMutants } from './catalogue/reaping.ts'
import { recipeMutants } from './catalogue/recipes.ts'
import { capacityMutants } from './catalogue/capacity.ts'
import { setbackMutants } from './catalogue/setbacks.ts'
import { sharedDataMutants } from './catalogue/shared-data.ts'
import { shortcutMutants } from './catalogue/shortcuts.ts'
import { smallReplicaMutants } from './catalogue/small-replicas.ts'
import { stateMutants } from './catalogue/state.ts'
import { tableMutants } from './catalogue/tables.ts'
import { toldMutants } from './catalogue/told.ts'
import { topicMutants } from './catalogue/topics.ts'
import type { Mutant } from './mutant.ts'

/**
 * First those of the original list, by their ids; then those of our own rules; then those of the
 * checks and of reused memory.
 */
export const allMutants: readonly Mutant[] = [
  ...[...agreementMutants, ...stateMutants, ...mutantsBeyondSimulation, ...returnMutants].sort(
    byId,
  ),
  ...ownMutants,
  ...reapingMutants,
  ...namespaceMutants,
  ...capacityMutants,
  ...memberMutants,
  ...toldMutants,
  ...moveMutants,
  ...recipeMutants,
  ...formationMutants,
  ...healingMutants,
  ...interruptionMutants,
  ...setbackMutants,
  ...archiveMutants,
  ...registryMutants,
  ...databaseMutants,
  ...identityMutants,
  ...ownerMutants,
  ...pairMutants,
  ...failoverMutants,
  ...saveMutants,
  ...assertionMutants,
  ...jobMutants,
  ...durableWorkMutants,
  ...sharedDataMutants,
  ...endingMutants,
  ...shortcutMutants,
  ...storedScheduleMutants,
  ...tableMutants,
  ...freeLockMutants,
  ...accessMutants,
  ...topicMutants,
  ...mutantsFoundBySeeds,
  ...checkerMutants,
  ...memoryMutants,
  ...smallReplicaMutants,
  ...channelAndKeyMutants,
  ...directChannelMutants,
  ...readLeaseMutants,
  ...lockTableMutants,
]

function byId(a: Mutant, b: Mutant): number {
  return a.id < b.id ? -1 : 1
}

/** Returns the mutant with this id. */
export function findMutant(id: string): Mutant {
  const mutant = allMutants.find((one) => one.id === id)
  if (mutant === undefined) throw new Error(`there is no mutant ${id}`)
  return mutant
}
