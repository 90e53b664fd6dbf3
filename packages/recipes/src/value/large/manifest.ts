/**
 * The *manifest* of a large value: the text in the value's znode that points to its chunks. It is deliberately not
 * JSON, so that a reader without chunk support rejects it, and keeps its last value.
 */

/** The largest text of a value, before compression. */
export const maxTextBytes = 64 * 2 ** 20

/** The bounds of the option `chunkBytes`. Apache ZooKeeper refuses requests from 1 MiB on. */
export const chunkBytesBounds = { min: 1_024, max: 1_000_000, what: 'bytes' }

/** Text that cannot be compressed grows a little. */
export const maxCompressedBytes = maxTextBytes + 2 ** 20

const maxChunkCount = maxCompressedBytes / chunkBytesBounds.min
const prefix = 'conclave-large-value '
const form =
  /^conclave-large-value id=(\w{1,64}) chunks=(\d+) bytes=(\d+) sha256=([\da-f]{64})( |$)/

/**
 * The placeholder text of a value that was never set. The first upload needs the value's znode as its parent, before
 * there is a manifest to store in that znode.
 */
export const unset = `${prefix}unset`

/** The location, size and checksum of a value's chunks. */
export interface Manifest {
  /** The id of the upload that has the chunks. */
  readonly id: string
  readonly chunkCount: number
  /** The size of the text. */
  readonly textBytes: number
  /** The checksum of all chunks, in their order. */
  readonly sha256: string
}

/** Returns true if the text of a znode is not the value itself. */
export function isManifest(stored: string): boolean {
  return stored.startsWith(prefix)
}

export function formatManifest({ id, chunkCount, textBytes, sha256 }: Manifest): string {
  return `${prefix}id=${id} chunks=${String(chunkCount)} bytes=${String(textBytes)} sha256=${sha256}`
}

/**
 * Returns the manifest of a text. Throws if it has another form, or exceeds a limit. Later versions can append fields.
 */
export function parseManifest(stored: string): Manifest {
  const [, id, chunks, bytes, sha256 = ''] = form.exec(stored) ?? []
  if (id === undefined) throw new Error('its manifest has an unknown form')
  const [chunkCount, textBytes] = [Number(chunks), Number(bytes)]
  if (textBytes > maxTextBytes || chunkCount > maxChunkCount) {
    const limits = `${String(maxTextBytes)} bytes in ${String(maxChunkCount)} chunks`
    throw new Error(
      `it has ${String(bytes)} bytes in ${String(chunks)} chunks; the limit is ${limits}`,
    )
  }
  return { id, chunkCount, textBytes, sha256 }
}

/** Returns true if the manifest may refer to this upload. Matches loosely, to cover the formats of later versions. */
export function refersTo(stored: string, id: string): boolean {
  return isManifest(stored) && stored.includes(id)
}
