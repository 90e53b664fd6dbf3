/**
 * A lenient UTF-8 decoder that accepts encoded surrogates, so that every peer decodes the same string.
 *
 * A lone surrogate, such as from a string cut in the middle of an emoji, has no UTF-8 encoding. Some encoders write
 * U+FFFD for it, others three bytes that strict decoders reject. Peers therefore reject such strings as input
 * (`String.isWellFormed`).
 */

/** The lowest valid code point for each number of continuation bytes. Lower ones are overlong encodings. */
const least = [0, 0x80, 0x800, 0x1_00_00]

/**
 * Decodes UTF-8 in which a surrogate may be encoded as three bytes. msgpackr writes lone surrogates this way, and
 * ZooKeeper's Java code all surrogates. Returns `null` for other invalid bytes. This is slow, so use it only if the
 * platform's decoder has produced U+FFFD.
 */
export function decodeSurrogates(bytes: Uint8Array, start: number, end: number): string | null {
  let text = ''
  let at = start
  while (at < end) {
    const lead = bytes[at] as number
    const more = bytesAfter(lead)
    if (more < 0 || at + more >= end) return null
    let point = more === 0 ? lead : lead & (0x3f >> more)
    for (let index = 1; index <= more; index += 1) {
      const byte = bytes[at + index] as number
      if ((byte & 0xc0) !== 0x80) return null
      point = (point << 6) | (byte & 0x3f)
    }
    if (point < (least[more] as number) || point > 0x10_ff_ff) return null
    text += String.fromCodePoint(point)
    at += 1 + more
  }
  return text
}

/** Returns the number of continuation bytes after a lead byte, or -1 for an invalid lead byte. */
function bytesAfter(lead: number): number {
  if (lead < 0x80) return 0
  if (lead < 0xc0) return -1
  if (lead < 0xe0) return 1
  if (lead < 0xf0) return 2
  return lead < 0xf8 ? 3 : -1
}

/** Encodes a short text as UTF-8. The core has no `TextEncoder`. */
export function encodeUtf8(text: string): Uint8Array {
  const units = encodeURIComponent(text.toWellFormed()).match(/%..|./g) ?? []
  return Uint8Array.from(units, (unit) =>
    unit.length === 1 ? unit.charCodeAt(0) : Number.parseInt(unit.slice(1), 16),
  )
}
