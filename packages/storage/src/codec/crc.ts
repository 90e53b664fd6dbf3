/**
 * CRCs of 32 bits. Node has no CRC-32C, which LevelDB uses; and for short inputs a call of Node's `crc32`
 * takes several times as long as this code.
 *
 * Uses slicing-by-8, which handles eight bytes at a time. The tables hold the effect of each byte on a CRC that ends 0
 * to 7 bytes later.
 */

/** Returns the CRC of the bytes from `start` to `end`. `before` is the CRC of the bytes before them. */
export type Crc = (bytes: Uint8Array, start?: number, end?: number, before?: number) => number

/** CRC-32, as in zlib and PNG. Meant for short inputs, where it is faster than Node's `crc32`. */
export const shortCrc32 = crcOf(0xedb88320)

/** CRC-32C, as in iSCSI and LevelDB. */
export const crc32c = crcOf(0x82f63b78)

/** Returns the function for a polynomial, given with its bits reversed. */
function crcOf(polynomial: number): Crc {
  const table = new Int32Array(8 * 256)
  for (let index = 0; index < 256; index += 1) {
    let crc = index
    for (let bit = 0; bit < 8; bit += 1) crc = crc & 1 ? (crc >>> 1) ^ polynomial : crc >>> 1
    table[index] = crc
  }
  for (let index = 256; index < table.length; index += 1) {
    const crc = table[index - 256] as number
    table[index] = (table[crc & 0xff] as number) ^ (crc >>> 8)
  }
  /** Returns the effect of the low byte of `crc` on a CRC that ends `distance` bytes later. */
  const after = (distance: number, crc: number): number =>
    table[distance * 256 + (crc & 0xff)] as number

  return (bytes, start = 0, end = bytes.length, before = 0) => {
    let crc = ~before
    let at = start
    for (; at + 8 <= end; at += 8) {
      crc ^= byteAt(bytes, at) | (byteAt(bytes, at + 1) << 8)
      crc ^= (byteAt(bytes, at + 2) << 16) | (byteAt(bytes, at + 3) << 24)
      crc =
        after(7, crc) ^
        after(6, crc >>> 8) ^
        after(5, crc >>> 16) ^
        after(4, crc >>> 24) ^
        after(3, byteAt(bytes, at + 4)) ^
        after(2, byteAt(bytes, at + 5)) ^
        after(1, byteAt(bytes, at + 6)) ^
        after(0, byteAt(bytes, at + 7))
    }
    for (; at < end; at += 1) crc = after(0, crc ^ byteAt(bytes, at)) ^ (crc >>> 8)
    return ~crc >>> 0
  }
}

function byteAt(bytes: Uint8Array, at: number): number {
  return bytes[at] as number
}
