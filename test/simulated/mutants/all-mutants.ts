/** All mutants of the catalogue. */
import { agreementMutants } from './catalogue/agreement.ts'
import { mutantsBeyondSimulation } from './catalogue/beyond-simulation.ts'
import { capacityMutants } from './catalogue/capacity.ts'
import { channelAndKeyMutants } from './catalogue/channels-and-keys.ts'
import { checkerMutants } from './catalogue/checkers.ts'
import { directChannelMutants } from './catalogue/direct-channels.ts'
import { endingMutants } from './catalogue/endings.ts'
import { formationMutants } from './catalogue/formation.ts'
import { freeLockMutants } from './catalogue/free-locks.ts'
import { jobMutants } from './catalogue/jobs.ts'
import { lockTableMutants } from './catalogue/lock-table.ts'
import { memberMutants } from './catalogue/members.ts'
import { memoryMutants } from './catalogue/memory.ts'
import { returnMutants, moveMutants } from './catalogue/moves.ts'
import { namespaceMutants } from './catalogue/namespace.ts'
import { outboxMutants } from './catalogue/outbox.ts'
import { tailMutants } from './catalogue/tail.ts'
import { ownMutants } from './catalogue/own.ts'
import { queueGroupMutants } from './catalogue/queue-groups.ts'
import { readLeaseMutants } from './catalogue/read-leases.ts'
import { reapingMutants } from './catalogue/reaping.ts'
import { sharedDataMutants } from './catalogue/shared-data.ts'
import { sharedStorageMutants } from './catalogue/shared-storage.ts'
import { shortcutMutants } from './catalogue/shortcuts.ts'
import { stateMutants } from './catalogue/state.ts'
import { stepMutants } from './catalogue/steps.ts'
import { storedScheduleMutants } from './catalogue/stored-schedules.ts'
import { tableMutants } from './catalogue/tables.ts'
import { toldMutants } from './catalogue/told.ts'
import { topicMutants } from './catalogue/topics.ts'
import type { Mutant } from './mutant.ts'

export const allMutants: readonly Mutant[] = [
  ...agreementMutants,
  ...mutantsBeyondSimulation,
  ...capacityMutants,
  ...channelAndKeyMutants,
  ...checkerMutants,
  ...directChannelMutants,
  ...endingMutants,
  ...formationMutants,
  ...freeLockMutants,
  ...jobMutants,
  ...lockTableMutants,
  ...memberMutants,
  ...memoryMutants,
  ...returnMutants,
  ...moveMutants,
  ...namespaceMutants,
  ...outboxMutants,
  ...tailMutants,
  ...ownMutants,
  ...queueGroupMutants,
  ...readLeaseMutants,
  ...reapingMutants,
  ...sharedDataMutants,
  ...sharedStorageMutants,
  ...shortcutMutants,
  ...stateMutants,
  ...stepMutants,
  ...storedScheduleMutants,
  ...tableMutants,
  ...toldMutants,
  ...topicMutants,
]

/** Returns the mutant with this id. */
export function findMutant(id: string): Mutant {
  const mutant = allMutants.find((one) => one.id === id)
  if (mutant === undefined) throw new Error(`there is no mutant ${id}`)
  return mutant
}
