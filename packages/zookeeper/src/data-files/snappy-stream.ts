/**
 * Decompresses a snapshot that ZooKeeper wrote with `snapshot.compression.method=snappy`. The framing is snappy-java's,
 * not the standard one: a 16-byte header, then length-prefixed blocks. The snapshot's checksum covers the result.
 */
import { malformed, RecordInput, type Chunks } from './record-input.ts'

/** 0x82, "SNAPPY" and 0. */
const magic = BigInt.asIntN(64, 0x82_53_4e_41_50_50_59_00n)
/** Keeps a corrupt length from causing a huge allocation. ZooKeeper writes blocks of only 32 KiB. */
const maxBlockBytes = 2 ** 24

/** Yields the uncompressed bytes. A stream that is cut short just ends. Throws `MalformedError`. */
export async function* unsnappy(chunks: Chunks): AsyncGenerator<Uint8Array> {
  const input = new RecordInput(chunks)
  try {
    const header = await input.read((reader) => [reader.long(), reader.long()])
    if (header === undefined) return
    if (header[0] !== magic) throw malformed('it does not begin with the header of Snappy')
    for (;;) {
      const block = await input.read((reader) => reader.buffer())
      if (block === undefined) return
      yield uncompressed(block ?? new Uint8Array())
    }
  } finally {
    await input.close()
  }
}

/** A block has its uncompressed length, then elements: literal bytes, or a copy of earlier output. */
function uncompressed(block: Uint8Array): Uint8Array {
  let at = 0
  const littleEndian = (count: number): number => {
    if (at + count > block.length) throw damaged()
    let value = 0
    for (let index = 0; index < count; index += 1) value += (block[at++] as number) * 256 ** index
    return value
  }
  // The uncompressed length is a varint.
  let size = 0
  for (let scale = 1, byte = 0x80; byte >= 0x80; scale *= 128) {
    byte = littleEndian(1)
    size += (byte & 0x7f) * scale
    if (size > maxBlockBytes || scale > maxBlockBytes) throw damaged()
  }
  const output = new Uint8Array(size)
  let end = 0
  while (at < block.length) {
    const tag = littleEndian(1)
    // Kind 0 is a literal. Kinds 1, 2 and 3 are copies, whose distance follows in 1, 2 or 4 bytes.
    const [kind, upper] = [tag & 3, tag >> 2]
    if (kind === 0) {
      const length = 1 + (upper < 60 ? upper : littleEndian(upper - 59))
      if (at + length > block.length || end + length > size) throw damaged()
      output.set(block.subarray(at, (at += length)), end)
      end += length
      continue
    }
    const length = kind === 1 ? 4 + (upper & 7) : 1 + upper
    const back = kind === 1 ? (upper >> 3) * 256 + littleEndian(1) : littleEndian(2 * (kind - 1))
    if (back === 0 || back > end || end + length > size) throw damaged()
    // Byte by byte, because a copy may overlap its own output.
    for (const last = end + length; end < last; end += 1) output[end] = output[end - back] as number
  }
  if (end !== size) throw damaged()
  return output
}

function damaged(): Error {
  return malformed('a block of Snappy is damaged')
}
