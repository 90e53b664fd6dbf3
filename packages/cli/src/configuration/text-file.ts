/**
 * Reads the text files of the command, as editors save them: in UTF-8 or UTF-16, with or without a
 * byte order mark. The mark is not part of the text.
 */
import { isUtf8 } from 'node:buffer'
import { createReadStream } from 'node:fs'
import { readBounded } from './bounded-read.ts'
import { reasonOf, UsageError } from './usage-error.ts'

export interface TextFile {
  readonly text: string
  readonly encoding: 'UTF-8' | 'UTF-16' | 'ISO-8859-1'
}

interface Messages {
  /** The start of an error message: the setting that names the file, and a colon. */
  readonly before?: string
  /** The end of an error message: what to do. */
  readonly fix?: string
}

/** Reads a file in UTF-8 or UTF-16. Throws a `UsageError` if it cannot be read, or is not text. */
export async function readText(file: string, messages: Messages = {}): Promise<string> {
  const { text, encoding } = await readAnyText(file, messages)
  // A guess would read other letters than the user wrote, for example in a secret or a path.
  if (encoding === 'ISO-8859-1') throw notText(file, messages)
  return text
}

/** Reads a file like `readText`. A file that is not in UTF-8 or UTF-16 is read as ISO-8859-1. */
export async function readAnyText(file: string, messages: Messages = {}): Promise<TextFile> {
  const decoded = decode(await readBytes(file, messages))
  // UTF-16 without a mark looks like this, and so do binary files.
  if (decoded.text.includes('\0')) throw notText(file, messages)
  return decoded
}

/** Reads a file. Throws a `UsageError` if it cannot be read. */
export async function readBytes(file: string, messages: Messages = {}): Promise<Buffer> {
  const { before = '', fix = 'specify a readable file' } = messages
  return readBounded(createReadStream(file), file).catch((error: unknown) => {
    throw new UsageError(`${before}${reasonOf(error)}; ${fix}`)
  })
}

/** Returns the text of these bytes, without a byte order mark. */
export function decode(bytes: Buffer): TextFile {
  const mark = bytes.toString('latin1', 0, 2)
  // Decoders remove the byte order mark.
  if (mark === '\xFF\xFE' || mark === '\xFE\xFF') {
    const name = mark === '\xFF\xFE' ? 'utf-16le' : 'utf-16be'
    return { text: new TextDecoder(name).decode(bytes), encoding: 'UTF-16' }
  }
  if (isUtf8(bytes)) return { text: new TextDecoder().decode(bytes), encoding: 'UTF-8' }
  return { text: bytes.toString('latin1'), encoding: 'ISO-8859-1' }
}

function notText(file: string, { before = '', fix }: Messages): UsageError {
  const hint = fix === undefined ? '' : `, or ${fix}`
  return new UsageError(`${before}${file} is not text in UTF-8: save it with this encoding${hint}`)
}
