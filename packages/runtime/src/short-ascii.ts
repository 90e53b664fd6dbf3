/**
 * A fast path for decoding short ASCII strings, such as most paths. The native decoder takes two to three times as
 * long.
 */

const maxShortText = 48

/** Scratch arrays, by the length of the text. */
const units = Array.from({ length: maxShortText + 1 }, (_, length) =>
  new Array<number>(length).fill(0),
)

/** Returns the text from `start` to `end`, or `null` if it is long or not ASCII. */
export function shortAscii(bytes: Uint8Array, start: number, end: number): string | null {
  const length = end - start
  if (length > maxShortText) return null
  const text = units[length] as number[]
  for (let index = 0; index < length; index += 1) {
    const unit = bytes[start + index] as number
    if (unit > 0x7f) return null
    text[index] = unit
  }
  return String.fromCharCode(...text)
}
