/** Converts a znode's data to and from text or hex, for the dashboard's editor. */
import { TextDecoder, TextEncoder } from 'node:util'
import { CoordinationError } from '@conclave/core'

/** The format in which data is shown and edited. */
export type ValueFormat = 'text' | 'hex'

/** Matches characters that cannot be typed, or that a browser's textarea would alter. */
const untypable =
  /[^\t\n\u0020-\u007e\u00a0-\u00ac\u00ae-\ud7ff\uf900-\ufefe\uff00-\uffef\ud800-\udfff]/

/**
 * Decodes the data, or returns `undefined` if it is not UTF-8. If `isWhole` is false, the data is a prefix, and a
 * truncated last character is dropped.
 */
export function textOf(data: Uint8Array, isWhole = true): string | undefined {
  try {
    const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })
    return decoder.decode(data, { stream: !isWhole })
  } catch {
    return undefined
  }
}

/** Returns true if the text survives a round trip through a textarea. */
export function isTypable(text: string): boolean {
  return !untypable.test(text)
}

/** Returns hexadecimal digits, 32 bytes in a line. */
export function hexOf(data: Uint8Array): string {
  const lines: string[] = []
  for (let at = 0; at < data.length; at += 32) {
    const pairs = [...data.subarray(at, at + 32)].map((byte) => byte.toString(16).padStart(2, '0'))
    lines.push(pairs.join(' '))
  }
  return lines.join('\n')
}

/** Converts form input to bytes. Throws `BAD_ARGUMENT` for invalid hex. */
export function bytesOf(typed: string, format: ValueFormat): Uint8Array {
  if (format === 'text') return new TextEncoder().encode(typed)
  const digits = typed.replace(/\s/g, '')
  if (!/^([0-9a-f]{2})*$/i.test(digits)) {
    const message = 'the value is not hexadecimal: expected two digits from 0 to f for each byte'
    throw new CoordinationError('BAD_ARGUMENT', message)
  }
  return new Uint8Array(Buffer.from(digits, 'hex'))
}
