/**
 * Uploads, downloads and deletes the chunks of a large value. An upload is a znode `chunks-ID` with the immutable
 * children `0`, `1`… The *manifest*, the data of the value's znode, names the current upload. An ephemeral marker
 * `writing-ID` protects an upload in progress. sweep.ts deletes all other uploads.
 *
 * An upload has one chunk in flight at a time, so that heartbeats and other calls of the session never wait long.
 */
import { Buffer } from 'node:buffer'
import { createHash } from 'node:crypto'
import type { Session } from '@conclave/core'
import { childPath } from '@conclave/core/internal'
import { ignoring } from '../../support/error-codes.ts'
import { retry, type Dependencies } from '../../support/writes/retry.ts'
import { compress, decompress } from './compression.ts'
import { maxCompressedBytes, parseManifest, type Manifest } from './manifest.ts'

/** The read-ahead limit of a download. The session's heartbeats queue behind these replies. */
const maxBytesAhead = 3 * 2 ** 20
const maxChunksAhead = 64

export const uploadPrefix = 'chunks-'
export const markerPrefix = 'writing-'

/** The maximum number of deletes per transaction, which stays below ZooKeeper's 1 MiB even with the longest paths. */
const maxDeletes = 200

/** The znode of a value in one session, during one call. */
export interface ValueZnode extends Dependencies {
  readonly path: string
  readonly signal: AbortSignal
}

/** The downloaded text, or why it is unreadable. */
export type Download = { readonly text: string } | { readonly error: unknown }

/** Compresses the text and writes its chunks. The marker stays until `unmark`, or the end of the session. */
export async function upload(
  value: ValueZnode,
  id: string,
  text: string,
  chunkBytes: number,
): Promise<Manifest> {
  const { session, path, signal, clock } = value
  const data = await compress(text, clock)
  const uploadPath = childPath(path, uploadPrefix + id)
  const create = (write: () => Promise<unknown>): Promise<unknown> =>
    retry(value, () => write().catch(ignoring('NODE_EXISTS')), { signal })
  await create(() =>
    session
      .txn()
      .create(childPath(path, markerPrefix + id), undefined, { mode: 'ephemeral' })
      .create(uploadPath)
      .commit({ signal }),
  )
  const hash = createHash('sha256')
  const chunkCount = Math.ceil(data.length / chunkBytes)
  for (let index = 0; index < chunkCount; index += 1) {
    const chunk = data.subarray(index * chunkBytes, (index + 1) * chunkBytes)
    hash.update(chunk)
    await create(() => session.create(childPath(uploadPath, String(index)), chunk, { signal }))
  }
  return { id, chunkCount, textBytes: Buffer.byteLength(text), sha256: hash.digest('hex') }
}

/**
 * Downloads the text that the manifest `stored` names. Returns an error for missing or corrupt data; rejects only if a
 * read fails.
 */
export async function download(value: ValueZnode, stored: string): Promise<Download> {
  const { session, path, signal, clock } = value
  let manifest: Manifest
  try {
    manifest = parseManifest(stored)
  } catch (error) {
    return { error }
  }
  const uploadPath = childPath(path, uploadPrefix + manifest.id)
  const hash = createHash('sha256')
  const chunks: Uint8Array[] = []
  const chunkPath = (index: number): string => childPath(uploadPath, String(index))
  const reads: ReturnType<Session['find']>[] = []
  for (let bytes = 0; chunks.length < manifest.chunkCount;) {
    // Pipeline the reads once the first chunk has shown the chunk size. On a slow link, serial reads would lose the
    // race against the next writer, which deletes the chunks.
    const aheadCount = Math.ceil(maxBytesAhead / Math.max(chunks[0]?.length ?? maxBytesAhead, 1))
    const upTo = Math.min(manifest.chunkCount, chunks.length + Math.min(aheadCount, maxChunksAhead))
    while (chunks.length + reads.length < upTo) {
      const read = session.find(chunkPath(chunks.length + reads.length), { signal })
      read.catch(() => undefined)
      reads.push(read)
    }
    const chunk = await reads.shift()
    if (chunk === undefined)
      return { error: new Error(`its chunk ${chunkPath(chunks.length)} is missing`) }
    bytes += chunk.data.length
    if (bytes > maxCompressedBytes) {
      return { error: new Error(`its chunks have more than ${String(maxCompressedBytes)} bytes`) }
    }
    hash.update(chunk.data)
    chunks.push(chunk.data)
  }
  if (hash.digest('hex') !== manifest.sha256) {
    return { error: new Error('its chunks do not have the checksum of its manifest') }
  }
  return decompress(Buffer.concat(chunks), manifest.textBytes, clock).then(
    (text) => ({ text }),
    (error: unknown) => ({ error }),
  )
}

/** Deletes an upload's marker, so that the sweep keeps the upload only if the manifest names it. Ignores the signal. */
export function unmark(value: ValueZnode, id: string): Promise<void> {
  const marker = childPath(value.path, markerPrefix + id)
  return retry(value, () => value.session.delete(marker).catch(ignoring('NO_NODE')))
}

/** Deletes an upload that no manifest will ever name again. Others may do so at the same time. */
export async function remove(value: ValueZnode, id: string): Promise<void> {
  const { session, path, signal } = value
  const uploadPath = childPath(path, uploadPrefix + id)
  const deleteAll = async (): Promise<void> => {
    const paths = (await session.children(uploadPath, { signal })).map((name) =>
      childPath(uploadPath, name),
    )
    paths.push(uploadPath)
    while (paths.length > 0) {
      const txn = session.txn()
      for (const one of paths.splice(0, maxDeletes)) txn.delete(one)
      await txn.commit({ signal })
    }
  }
  while ((await session.exists(uploadPath, { signal })) !== undefined) {
    await retry(value, () => deleteAll().catch(ignoring('NO_NODE')), { signal })
  }
}
