/**
 * Garbage-collects the *uploads* (sets of chunks) of a large value that were replaced or abandoned. Safe in any process
 * at any time.
 *
 * A writer reads the value's znode, uploads, and sets the manifest with the version that it has read. So an upload can
 * never become the value once that znode was set after the upload was created. Only such uploads are deleted.
 */
import { TextDecoder } from 'node:util'
import { childPath } from '@conclave/core/internal'
import { ignoring } from '../../support/error-codes.ts'
import { retry } from '../../support/writes/retry.ts'
import { markerPrefix, remove, uploadPrefix, type ValueZnode } from './chunks.ts'
import { refersTo } from './manifest.ts'

/** Returns the ids of the uploads among these children that neither a writer nor the manifest needs. */
export function unusedUploads(names: readonly string[], data: Uint8Array): string[] {
  const stored = new TextDecoder().decode(data)
  return names
    .filter((name) => name.startsWith(uploadPrefix))
    .map((name) => name.slice(uploadPrefix.length))
    .filter((id) => !names.includes(markerPrefix + id) && !refersTo(stored, id))
}

/** Deletes all unused uploads. */
export async function sweep(value: ValueZnode): Promise<void> {
  const attempt = (): Promise<void> => sweepOnce(value).catch(ignoring('NO_NODE'))
  await retry(value, attempt, { onConflict: 'retry', signal: value.signal })
}

async function sweepOnce(value: ValueZnode): Promise<void> {
  const { session, path, signal } = value
  const names = await session.children(path, { signal })
  const { data, stat: read } = await session.get(path, { signal })
  let stat = read
  for (const id of unusedUploads(names, data)) {
    const created = await session.exists(childPath(path, uploadPrefix + id), { signal })
    if (created === undefined) continue
    // The uploader may still be alive, and retry its commit in a new session. Bump the version to fence that write.
    if (created.czxid > stat.mzxid) {
      stat = await session.set(path, data, { version: stat.version, signal })
    }
    await remove(value, id)
  }
}
