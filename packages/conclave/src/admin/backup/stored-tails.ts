/** Compares the tails that a database has with those that a tree names, and deletes the ones that no queue has. */
import type { Call } from '@conclave/core'
import { messageOf, type Replica } from '@conclave/core/internal'
import type { CopiedTail } from '@conclave/recipes'
import { TailInventory } from '../../archive/postgres/tail/tail-inventory.ts'
import type { ArchivePlace } from '../../archive/url/archive-options.ts'
import { locationOf } from '../../archive/using-archive.ts'
import { refuseOmitted, tailsOf } from './omitted-jobs.ts'

/** Returns `undefined` unless the place is a database. */
export function inventoryAt(place: ArchivePlace, call: Call): TailInventory | undefined {
  if (place.type !== 'postgres') return undefined
  const { signal, timeoutMs = Infinity } = call
  const late = timeoutMs === Infinity ? [] : [AbortSignal.timeout(timeoutMs)]
  return new TailInventory(place, AbortSignal.any(signal ? [signal, ...late] : late))
}

/** Throws `NOT_EMPTY` if the replica has jobs in a tail, unless the place still has that tail as it was. */
export async function refuseChangedTails(
  replica: Replica,
  place: ArchivePlace,
  call: Call,
): Promise<void> {
  using inventory = inventoryAt(place, call)
  const changed: CopiedTail[] = []
  for (const tail of tailsOf(replica)) {
    const token = await inventory?.tokenOf(tail.id)
    // The tree has the last change, which the table may still lack.
    if (token !== tail.token && token !== tail.previousToken) changed.push(tail)
  }
  refuseOmitted(changed, 'restore')
}

/** Returns why no queue of the service at `url` could get a tail; `undefined` if one could, or if `url` is no database. */
export async function checkTails(url: string, call: Call): Promise<string | undefined> {
  using inventory = inventoryAt(locationOf(url).place, call)
  return await inventory?.checkRights().then(() => undefined, messageOf)
}
