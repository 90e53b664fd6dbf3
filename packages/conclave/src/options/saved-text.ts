/**
 * Decodes text as editors and shells save it: in UTF-8, or in UTF-16 with a byte order mark, as `>` of Windows
 * PowerShell does.
 */
import { isUtf8 } from 'node:buffer'
import { TextDecoder } from 'node:util'

/** Returns the encoding that a byte order mark of UTF-16 names; `undefined` without one. */
export function utf16Of([first, second]: Uint8Array): 'utf-16le' | 'utf-16be' | undefined {
  if (first === 0xff && second === 0xfe) return 'utf-16le'
  return first === 0xfe && second === 0xff ? 'utf-16be' : undefined
}

/**
 * Returns the text without its byte order mark. Falls back to ISO-8859-1, since older files may use a legacy encoding.
 */
export function savedText(bytes: Uint8Array): string {
  const encoding = utf16Of(bytes) ?? (isUtf8(bytes) ? 'utf-8' : undefined)
  if (encoding === undefined) return Buffer.from(bytes).toString('latin1')
  return new TextDecoder(encoding).decode(bytes)
}
