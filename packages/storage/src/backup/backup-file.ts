/**
 * A backup: one consistent snapshot as a stream of bytes, which can be kept in a file.
 *
 *   magic    "conclave backup\n"
 *   header   u32 length   JSON   u32 CRC-32 of everything before it
 *   blocks   u32 length   a chunk of a snapshot, with its number and CRC (snapshot-transfer.ts)
 *   end      u32 0        SHA-256 of everything before it
 *
 * The header is JSON, so that `head` shows what a file is. Each part has its own checksum, so that an error
 * can locate the corruption. The SHA-256 covers the whole file, so a truncated file is
 * never accepted.
 *
 * Not here: reading a backup (backup-reader.ts), and making a directory of it (restored-store.ts).
 */
import { createHash } from 'node:crypto'
import { crc32 } from 'node:zlib'
import type { EnsembleId, Member, PeerId, Zxid } from '@conclave/core/internal'
import { freeBuffer } from '@conclave/runtime'
import type { SnapshotReader } from '../snapshot/snapshot.ts'
import { withLength } from '../snapshot/snapshot-transfer.ts'

/** The format version that is written, and the only one that is read. */
export const backupVersion = 1

export const backupMagic: Buffer = Buffer.from('conclave backup\n')

/** Number of bytes of a length and of a CRC. */
export const numberBytes = 4
/** Size of the SHA-256 at the end of the file. */
export const sha256Bytes = 32

/** Describes a backup. The header of the file holds it as JSON. */
export interface BackupHeader {
  readonly version: number
  /** The ensemble that the data is from. */
  readonly ensembleId: EnsembleId
  /** The peer that made the backup. */
  readonly peerId: PeerId
  /** When the backup was started, in ms since 1970. */
  readonly takenMs: number
  /** The last zxid that it contains. */
  readonly zxid: Zxid
  readonly znodeCount: number
  readonly sessionCount: number
  /** The digest of the replicated state at `zxid`. */
  readonly digest: string
  /** The members of the ensemble at that time. */
  readonly members: readonly Member[]
}

/** The header fields that do not come from the snapshot. */
export interface BackupOrigin {
  readonly ensembleId: EnsembleId
  readonly peerId: PeerId
  readonly takenMs: number
}

/**
 * Yields the bytes of a backup, at most about 256 KiB at a time. The caller closes the reader. Bytes that are `lent` are freed as
 * soon as the caller asks for the next.
 */
export async function* packBackup(
  reader: SnapshotReader,
  origin: BackupOrigin,
  ownership: 'given' | 'lent' = 'given',
): AsyncGenerator<Uint8Array, void, undefined> {
  const hash = createHash('sha256')
  const hashed = (bytes: Uint8Array): Uint8Array => {
    hash.update(bytes)
    return bytes
  }
  yield hashed(packHeader(headerOf(reader, origin)))
  for (let isLast = false; !isLast;) {
    const { bytes, last } = await reader.read()
    isLast = last
    yield hashed(withLength(bytes))
    if (ownership === 'lent') freeBuffer(bytes.buffer)
  }
  const end = hashed(Buffer.alloc(numberBytes))
  yield Buffer.concat([end, hash.digest()])
}

function headerOf({ summary }: SnapshotReader, origin: BackupOrigin): BackupHeader {
  return {
    version: backupVersion,
    ...origin,
    zxid: summary.end.last,
    znodeCount: summary.znodeCount,
    sessionCount: summary.sessionCount,
    digest: summary.digest,
    members: summary.configuration?.members ?? [],
  }
}

function packHeader(header: BackupHeader): Buffer {
  const json = Buffer.from(`${JSON.stringify(header)}\n`)
  const length = Buffer.alloc(numberBytes)
  length.writeUInt32BE(json.length)
  const bytes = Buffer.concat([backupMagic, length, json])
  const crc = Buffer.alloc(numberBytes)
  crc.writeUInt32BE(crc32(bytes))
  return Buffer.concat([bytes, crc])
}
