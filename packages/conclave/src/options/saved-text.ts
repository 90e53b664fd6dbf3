/**
 * Decodes text as editors and shells save it: in UTF-8, or in UTF-16 with a byte order mark, as `>` of Windows
 * PowerShell does (ADR 0073).
 */
import { TextDecoder } from 'node:util'
import { getBOMEncoding, legacyHookDecode } from '@exodus/bytes/encoding-lite.js'

/** Returns the text without its byte order mark. Bytes that do not decode become U+FFFD, which a comment may contain. */
export function savedText(bytes: Uint8Array): string {
  return legacyHookDecode(bytes)
}

/** Returns true if a part of a `savedText` was saved in another encoding. UTF-16 without a mark decodes to NULs. */
export function isMisread(text: string): boolean {
  return text.includes('\ufffd') || text.includes('\0')
}

/** Follows the name of a file or value for which `isMisread` holds. */
export const misreadAdvice = 'is not text in UTF-8: save it as UTF-8'

/**
 * Yields a stream of saved text in UTF-8. Input without the mark of UTF-16 is not changed, so the reader can tell which
 * line is invalid. Throws what `errorOf` returns if UTF-16 is invalid.
 */
export async function* inUtf8(
  source: AsyncIterable<Uint8Array>,
  errorOf: (cause: unknown) => Error,
): AsyncGenerator<Uint8Array> {
  // The input until it has the two bytes of a mark; `undefined` afterwards.
  let start: Uint8Array | undefined = new Uint8Array()
  let decoder: TextDecoder | undefined
  const converted = (bytes?: Uint8Array): Uint8Array => {
    try {
      return Buffer.from(decoder?.decode(bytes, { stream: bytes !== undefined }) ?? '')
    } catch (cause) {
      throw errorOf(cause)
    }
  }
  for await (let bytes of source) {
    if (start !== undefined) {
      bytes = Buffer.concat([start, bytes])
      start = bytes.length < 2 ? bytes : undefined
      if (start !== undefined) continue
      const encoding = getBOMEncoding(bytes) ?? 'utf-8'
      if (encoding !== 'utf-8') decoder = new TextDecoder(encoding, { fatal: true })
    }
    yield decoder === undefined ? bytes : converted(bytes)
  }
  yield start ?? converted()
}
