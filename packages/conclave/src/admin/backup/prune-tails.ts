/** Deletes the tails that a rewind, a reset or a restore has left without a queue. */
import type { Call } from '@conclave/core'
import { CoordinationError } from '@conclave/core/internal'
import { tailIn, tailZnodeName } from '@conclave/recipes'
import { loadCurrent } from '@conclave/storage'
import { usingArchive } from '../../archive/using-archive.ts'
import { findHead, intact } from './history.ts'
import type { OmittedJobs } from './omitted-jobs.ts'
import { inventoryAt } from './stored-tails.ts'

/** Returns those tails. Needs the memory of the service's data. Rejects with `BAD_BACKUP` unless that is complete. */
export function pruneTails(
  url: string,
  { dryRun, ...call }: Call & { readonly dryRun: boolean },
): Promise<OmittedJobs[]> {
  return usingArchive('pruneTails()', url, call, async (archive, { place }) => {
    using inventory = inventoryAt(place, call)
    // A tail gets rows only after its record is committed, so the data that is read next names all that are in use.
    const stored = (await inventory?.list()) ?? []
    if (inventory === undefined || stored.length === 0) return []
    const { head } = await findHead(archive)
    if (head === null) throw new CoordinationError('BAD_BACKUP', 'its head is missing or corrupt')
    const { tree } = intact(await loadCurrent(archive, head)).replica
    const unused = stored.filter(({ scope, queue }) => {
      const { path = '', data } = tree.get(`${queue}/${tailZnodeName}`) ?? {}
      const current = data ? tailIn(path, data) : undefined
      return current === undefined || inventory.scopeOf(current.id) !== scope
    })
    tree.discard()
    if (!dryRun) for (const tail of unused) await inventory.drop(tail)
    return unused.map(({ queue, jobCount }) => ({ queue, jobCount }))
  })
}
