/** What a move does with the former storage: it reads it, marks it, and seals it once the service has ended. */
import { CoordinationError, headHoldMs, profileOf, type Head } from '@conclave/core/internal'
import { machineClock, sleep } from '@conclave/runtime'
import { loadCurrent, type Archive } from '@conclave/storage'
import { refuseOmitted, tailsOf } from '../omitted-jobs.ts'
import { download, type Content } from './content.ts'
import { findHead, noData, rewrite } from './heads.ts'

const watchMs = 250

/** Returns the current data. If its head is sealed, that has every write that this storage has confirmed. */
export async function readSource(archive: Archive): Promise<Content & { readonly head: Head }> {
  let found = await findHead(archive)
  // Such a head names no members (U16), so new replicas could not join the running ones.
  if (found.inherited !== undefined && !found.head.isClosed && !found.head.copiedFrom) {
    if (found.head.movedTo === undefined)
      throw new CoordinationError(
        'BAD_BACKUP',
        'the service has not written to it since it was restarted, restored or copied: wait 10 s, or start a replica with this URL first',
      )
    await sealIfEnded(archive)
    found = await findHead(archive)
  }
  const { head } = await archive.withTail(found)
  if (!head?.chain) throw noData()
  return { head, ...(await download(archive, head.chain)) }
}

/** Throws `NOT_EMPTY` if the current data has jobs in a tail, unless a move has begun already, which must be able to end. */
export async function refuseTails(archive: Archive): Promise<void> {
  const { head } = await archive.withTail(await findHead(archive))
  if (!head?.chain || head.movedTo !== undefined) return
  const { replica } = await loadCurrent(archive, head)
  const tails = tailsOf(replica)
  replica.tree.discard()
  refuseOmitted(tails, 'move')
}

/** Bars every claim of the head. Its owner continues. */
export async function markAsMoved(archive: Archive, label: string): Promise<void> {
  for (;;) {
    const found = await findHead(archive)
    if (found.head.movedTo !== undefined) return
    const next = { ...found.head, movedTo: { label, isSealed: false } }
    if ((await rewrite(archive, found, next)) !== null) return
  }
}

/**
 * Bars the owner too, unless it still renews the head. Returns true if the head is sealed. A mistake only pauses the service
 * until a replica with the new URL leads it: every claim there outwaits the owner's lease.
 */
export async function sealIfEnded(archive: Archive): Promise<boolean> {
  const first = await findHead(archive)
  const untilMs = machineClock.nowMs() + (profileOf(first.head)?.holdMs ?? headHoldMs)
  for (let found = first; ; found = await findHead(archive)) {
    const { movedTo, isClosed } = found.head
    if (movedTo === undefined || movedTo.isSealed) return movedTo !== undefined
    if (!isClosed && found.version !== first.version) return false
    const sealed = { ...found.head, movedTo: { ...movedTo, isSealed: true } }
    if (!isClosed && machineClock.nowMs() < untilMs) await sleep(watchMs)
    else if ((await rewrite(archive, found, sealed)) !== null) return true
  }
}
