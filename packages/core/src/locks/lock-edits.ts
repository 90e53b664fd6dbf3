/** The leader's changes of the znodes that lock-paths.ts describes. Each can be repeated. */
import { noSession, type SessionId } from '../ids.ts'
import type { Edits, OwnWrites } from '../leader/own-writes.ts'
import { markerAcl as readOnlyAcl } from '../state/archive-marker.ts'
import { encodeUtf8 } from '../text.ts'
import { parentOf } from '../tree/path.ts'
import {
  isSealed,
  recordPath,
  registrationPath,
  registryPath,
  revocationPath,
  sealed,
  switchedData,
} from './lock-paths.ts'
import type { Entry } from './lock-table.ts'

/** The data of a registration whose session has missed the end of a doubt (L8). */
const missedData = encodeUtf8('missed')

/** Switches a folder to the table, and registers a session. The folder's own ACL comes last, so it proves the rest (L10). */
export function* admit(
  editor: OwnWrites,
  path: string,
  session: SessionId,
  isIntact: boolean,
): Edits {
  if (editor.get(registryPath) === undefined)
    yield [editor.create(registryPath, 'persistent', readOnlyAcl)]
  const folder = editor.get(path)
  if (folder === undefined) return
  if (!isIntact) {
    yield [editor.set(folder, switchedData)]
    for (const one of [...editor.childrenOf(path), path]) {
      const znode = editor.get(one)
      if (znode !== undefined && !isSealed(znode.acl))
        yield [editor.setAcl(znode, sealed(znode.acl))]
    }
  }
  if (editor.isLive(session) && editor.get(registrationPath(session)) === undefined)
    yield [editor.create(registrationPath(session), session, readOnlyAcl)]
}

export function* markMissed(editor: OwnWrites, session: SessionId, isMissed: boolean): Edits {
  const registration = editor.get(registrationPath(session))
  if (registration !== undefined) yield [editor.set(registration, isMissed ? missedData : null)]
}

/** Creates the record of a holder. Does nothing if somebody has removed its folder, or its session has no room. */
export function* record(editor: OwnWrites, entry: Entry): Edits {
  const { path, session } = entry
  const own = recordPath(path, entry.flags, entry.token)
  if (entry.stage === 'ending' || entry.hasRecord || editor.get(own) !== undefined) return
  const [folder, queue] = [editor.get(parentOf(path)), editor.get(path)]
  if (folder === undefined || (queue ?? folder).ephemeralOwner !== noSession) return
  if (!editor.isLive(session) || !editor.hasRoomFor(session, own)) return
  entry.hasRecord = true
  const acl = sealed(folder.acl)
  const parents = queue === undefined ? [editor.create(path, 'container', acl)] : []
  yield [...parents, editor.create(own, session, acl, encodeUtf8(entry.name))]
}

/** Deletes a record or a contender's znode, and the lock's znode if that is then empty. */
export function* erase(editor: OwnWrites, path: string): Edits {
  const deleted = editor.delete(path)
  if (deleted.length === 0) return
  const isRegistry = parentOf(path) === registryPath
  yield isRegistry ? deleted : [...deleted, ...editor.delete(parentOf(path))]
}

/** Notes a revocation, so that no later table accepts a claim of that token (L9). Then deletes the record. */
export function* revoke(
  editor: OwnWrites,
  { session, path, flags, token }: Pick<Entry, 'session' | 'path' | 'flags' | 'token'>,
): Edits {
  const note = revocationPath(session, token)
  const mayNote = editor.isLive(session) && editor.get(registryPath) !== undefined
  if (mayNote && editor.get(note) === undefined) yield [editor.create(note, session, readOnlyAcl)]
  yield* erase(editor, recordPath(path, flags, token))
}

/** Changes nothing. Its write is applied once all earlier ones are. */
export function* nothing(): Edits {
  yield* []
}
