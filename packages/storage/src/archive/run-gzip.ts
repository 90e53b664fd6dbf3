/** Compresses a run. Every commit waits for that, and most runs are small, so setting zlib up costs more than its work. */
import { gzipSync } from 'node:zlib'
import { shortCrc32 } from '../codec/crc.ts'

/** The fastest, because the service shares its CPU with the uploads. */
export const gzipLevel = 1
/** A shorter run would shrink by too little to be worth zlib. */
const minDeflatedBytes = 1024
/** Up to this size, zlib gets a tenth of its usual 256 KiB of tables, which it clears for each call. */
const maxSmallBytes = 32 * 1024
const small = { level: gzipLevel, windowBits: 12, memLevel: 5, chunkSize: 4_000 }
/** The header of a gzip file (RFC 1952), and of a final block that is stored as it is (RFC 1951). */
const storedHeader = Uint8Array.of(0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 0xff, 1)

/** Returns a size that holds the gzip file of any such bytes. zlib then needs one buffer, and no copy to join its pieces. */
export function maxGzipBytes({ length }: Uint8Array): number {
  return length + (length >> 8) + 64
}

/** Returns a gzip file. */
export function gzipRun(bytes: Uint8Array): Uint8Array {
  const { length } = bytes
  if (length > maxSmallBytes)
    return gzipSync(bytes, { level: gzipLevel, chunkSize: maxGzipBytes(bytes) })
  if (length >= minDeflatedBytes) return gzipSync(bytes, small)
  const file = Buffer.allocUnsafe(storedHeader.length + 4 + length + 8)
  file.set(storedHeader)
  const at = file.writeUInt16LE(length ^ 0xffff, file.writeUInt16LE(length, storedHeader.length))
  file.set(bytes, at)
  file.writeUInt32LE(length, file.writeUInt32LE(shortCrc32(bytes), at + length))
  return file
}
