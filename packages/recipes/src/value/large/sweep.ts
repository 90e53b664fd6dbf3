/**
 * Garbage-collects a large value's replaced and abandoned *uploads* (sets of chunks). Safe in any process at any time.
 *
 * The value's znode holds the *manifest*, which names the current upload. A writer reads that znode, uploads its
 * chunks, and then sets the manifest with a version check. If the znode was set after the upload began, that check
 * fails, so the upload can never become the value. Only such uploads are deleted.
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
