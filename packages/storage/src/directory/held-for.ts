/**
 * Reads and writes the file `held-for`, which records how long empty replicas have waited to begin a new ensemble (F14).
 * The file is not synced, and errors are ignored: without it the wait begins again, and it only shortens the wait if
 * every replica has such a record. Like `led-at`, it is separate from `conclave.json`, because it changes often.
 */
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { HoldRecord } from '@conclave/core/internal'
import type { Directory } from './directory.ts'
import { replaceHint } from './hints.ts'

const name = 'held-for'

/** Returns `undefined` if there is no complete record, or it belongs to a replaced store. */
export async function readHeldFor({ path, identity }: Directory): Promise<HoldRecord | undefined> {
  if (identity.directoryId === null) return undefined
  const text = await readFile(join(path, name), 'utf8').catch(() => '')
  const [, directoryId, view, heldMs, heardEpoch, addresses = ''] =
    /^(\w+) (\d{1,15}) (\d{1,15}) (\d{1,7})((?: \S+)*)\n$/.exec(text) ?? []
  if (directoryId !== identity.directoryId) return undefined
  return {
    view: Number(view),
    heldMs: Number(heldMs),
    addresses: addresses.split(' ').slice(1),
    heardEpoch: Number(heardEpoch),
  }
}

export async function writeHeldFor(directory: Directory, record: HoldRecord): Promise<void> {
  const { view, heldMs, heardEpoch, addresses } = record
  const fields = [directory.identity.directoryId, view, heldMs, heardEpoch, ...addresses]
  await replaceHint(directory, name, `${fields.join(' ')}\n`)
}
