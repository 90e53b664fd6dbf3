/**
 * Protects the strings and keys that msgpackr would change. Such values are rare, and all others skip this file.
 *
 * - Its decoder drops a byte order mark from the start of a string of more than 64 bytes. Such a string gets a second one.
 * - It replaces a lone surrogate, and renames the key `__proto__`. In a value with one of these, all texts are escaped: a
 *   code unit becomes U+FFFD and four hex digits.
 */
import { Buffer } from 'node:buffer'

const mark = '\ufeff'
const maxUnstrippedBytes = 64

/** Returns true if a value with this string or key must be escaped. */
export function needsEscape(text: string): boolean {
  return text === '__proto__' || !text.isWellFormed()
}

/** Returns a copy of plain data that msgpackr keeps. With `isEscaped`, the reader must call `unescaped`. */
export function protectedCopy(data: unknown, isEscaped: boolean): unknown {
  return mapTexts(data, (given) => {
    const text = isEscaped
      ? given.replace(/\p{Surrogate}|\ufffd|^_(?=_proto__$)/gu, escapeUnit)
      : given
    return text.startsWith(mark) && Buffer.byteLength(text) > maxUnstrippedBytes
      ? mark + text
      : text
  })
}

/** Reverses the escapes of `protectedCopy`. */
export function unescaped(data: unknown): unknown {
  return mapTexts(data, (text) =>
    text.replace(/\ufffd([\da-f]{4})/g, (_, hex: string) => String.fromCharCode(parseInt(hex, 16))),
  )
}

function escapeUnit(unit: string): string {
  return `\ufffd${unit.charCodeAt(0).toString(16).padStart(4, '0')}`
}

function mapTexts(data: unknown, change: (text: string) => string): unknown {
  if (typeof data === 'string') return change(data)
  if (Array.isArray(data)) return Array.from(data, (item) => mapTexts(item, change))
  const isLeaf =
    typeof data !== 'object' || data === null || data instanceof Date || ArrayBuffer.isView(data)
  if (isLeaf) return data
  return Object.fromEntries(
    Object.entries(data).map(([key, field]) => [change(key), mapTexts(field, change)]),
  )
}
