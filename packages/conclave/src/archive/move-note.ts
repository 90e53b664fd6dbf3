/**
 * The note that a move leaves at the former URL. It is an object of its own, because a write of the head would disturb the
 * running service. It is versioned, so that a database reads it on the connection of the head.
 */
import { isRecord } from '@conclave/runtime'
import type { Archive } from '@conclave/storage'
import { endpointOf, type ArchiveLocation } from './url/archive-options.ts'

const noteKey = 'moved'
/** The labels of this process's replicas that have warned. A replica opens its archive again after a restore. */
const warned = new Set<string>()

export async function leaveMoveNote(
  { place }: Archive,
  to: ArchiveLocation,
  at: Date,
): Promise<void> {
  // Two vendors may have a bucket of the same name.
  const endpoint = endpointOf(to.place) ?? ''
  const host = URL.canParse(endpoint) ? new URL(endpoint).host : ''
  const note = { to: host === '' ? to.label : `${to.label} at ${host}`, at }
  const version = (await place.getVersioned(noteKey))?.version ?? null
  // After a conflict, there is a note too.
  await place.swap(noteKey, Buffer.from(`${JSON.stringify(note)}\n`), version)
}

export async function removeMoveNote({ place }: Archive): Promise<void> {
  if ((await place.getVersioned(noteKey)) !== null) await place.delete(noteKey)
}

/** Returns a function that looks for the note at its first call, in the background. A failure only costs the warning. */
export function moveWarner(
  { place }: Archive,
  label: string,
  warn: (code: string, message: string) => void,
): () => void {
  let hasAsked = false
  const look = async (): Promise<void> => {
    const found = await place.getVersioned(noteKey)
    const note: unknown = found && JSON.parse(Buffer.from(found.bytes).toString())
    if (!isRecord(note) || warned.has(label)) return
    warned.add(label)
    warn(
      'CONCLAVE_SERVICE_MOVED',
      `this replica uses shared storage from which the service has moved. \`conclave backups move\` copied ${label} to ${String(note['to'])} on ${String(note['at'])}. Give this replica the new URL: here it may run a second service on old data. If the move was called off, delete the object ${noteKey} at the old URL`,
    )
  }
  return () => {
    if (!hasAsked) look().catch(() => undefined)
    hasAsked = true
  }
}
