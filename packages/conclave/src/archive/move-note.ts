/**
 * Reads the object `moved`, which `conclave backups move` of 0.10.0 has left at the former URL, beside an unchanged head. Later
 * versions mark the head instead.
 */
import type { Head } from '@conclave/core/internal'
import { isRecord } from '@conclave/runtime'
import type { ObjectStore } from '@conclave/storage'

const noteKey = 'moved'

/** Returns a function that seals a head which has such a note. Nothing writes one any more, so it stops asking once there is none. */
export function moveNoteReader(place: ObjectStore): (head: Head) => Promise<Head> {
  let mayExist = true
  return async (head) => {
    // A later move, such as one back to this URL, has outdated the note.
    if (!mayExist || head.movedTo !== undefined || (head.moves ?? 0) > 0) return head
    // A database reads a versioned object on the connection of the head.
    const note = await place.getVersioned(noteKey)
    mayExist = note !== null
    if (note === null) return head
    const label = `${targetIn(note.bytes)} (delete the object ${noteKey} here if that move was called off)`
    return { ...head, movedTo: { label, isSealed: true } }
  }
}

function targetIn(bytes: Uint8Array): string {
  try {
    const note: unknown = JSON.parse(Buffer.from(bytes).toString())
    if (isRecord(note) && typeof note['to'] === 'string') return note['to']
  } catch {
    // A corrupt note still proves the move.
  }
  return 'an unknown URL'
}
