/** Reads configuration files, certificates and secrets. Detects UTF-8 and UTF-16, and strips the byte order mark. */
import { isUtf8 } from 'node:buffer'
import { createReadStream } from 'node:fs'
import { resolve } from 'node:path'
import type { Readable } from 'node:stream'
import { TextDecoder } from 'node:util'
import type { OpenOptions } from 'conclave'
import { reasonOf, UsageError } from './usage.ts'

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
  // Guessing the encoding could silently corrupt a secret or a path.
  if (encoding === 'ISO-8859-1') throw notText(file, messages)
  return text
}

/** Reads a file like `readText`. A file that is not in UTF-8 or UTF-16 is read as ISO-8859-1. */
export async function readAnyText(file: string, messages: Messages = {}): Promise<TextFile> {
  const decoded = decode(await readBytes(file, messages))
  // NUL characters indicate a binary file, or UTF-16 without a byte order mark.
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
  const utf16 = utf16Of(bytes)
  // Decoders remove the byte order mark.
  if (utf16 !== undefined) return { text: new TextDecoder(utf16).decode(bytes), encoding: 'UTF-16' }
  if (isUtf8(bytes)) return { text: new TextDecoder().decode(bytes), encoding: 'UTF-8' }
  return { text: bytes.toString('latin1'), encoding: 'ISO-8859-1' }
}

/** Yields the text of a stream in UTF-8 or UTF-16. */
export async function* decodeStream(
  stream: AsyncIterable<Buffer | string>,
): AsyncGenerator<string> {
  let decoder: TextDecoder | undefined
  let bytes = Buffer.alloc(0)
  for await (const chunk of stream) {
    bytes = Buffer.concat([bytes, Buffer.from(chunk)])
    // Wait for more input: this byte may be the first half of a byte order mark.
    if (decoder === undefined && bytes.length === 1 && bytes.readUInt8() >= 0xfe) continue
    decoder ??= new TextDecoder(utf16Of(bytes))
    yield decoder.decode(bytes, { stream: true })
    bytes = Buffer.alloc(0)
  }
  yield (decoder ?? new TextDecoder()).decode(bytes)
}

function utf16Of(bytes: Buffer): 'utf-16le' | 'utf-16be' | undefined {
  const mark = bytes.toString('latin1', 0, 2)
  if (mark === '\xFF\xFE') return 'utf-16le'
  return mark === '\xFE\xFF' ? 'utf-16be' : undefined
}

function notText(file: string, { before = '', fix }: Messages): UsageError {
  const hint = fix === undefined ? '' : `, or ${fix}`
  return new UsageError(`${before}${file} is not text in UTF-8: save it with this encoding${hint}`)
}

/** Exceeds any znode or configuration, but keeps a wrong file, such as a disk image, from exhausting memory. */
const maxBytes = 2 ** 26

/** Reads a stream to its end. Throws a `UsageError` as soon as it exceeds `maxBytes`. */
export async function readBounded(stream: Readable, name: string): Promise<Buffer> {
  const chunks: Buffer[] = []
  let size = 0
  for await (const chunk of stream) {
    chunks.push(Buffer.from(chunk as Buffer))
    size += (chunk as Buffer).length
    if (size > maxBytes) {
      throw new UsageError(
        `${name} has more than ${String(maxBytes)} bytes, which is the limit; use a smaller input`,
      )
    }
  }
  return Buffer.concat(chunks)
}

type Credentials = NonNullable<OpenOptions['tls']>

/**
 * Reads the PEM files named by `cert`, `key` and `ca`, relative to `folder`. `open()` reports missing keys. Throws a
 * `UsageError` prefixed with `before` and the key.
 */
export async function credentialsIn(
  names: Readonly<Record<string, unknown>>,
  folder: string,
  before: string,
): Promise<Credentials> {
  const credentials: Record<string, unknown> = {}
  for (const key of ['cert', 'key', 'ca']) {
    if (names[key] === undefined) continue
    const what = `${before}${key}`
    const path = pathOf(names[key], folder, what)
    credentials[key] = await pemIn(path, `${what}: `)
  }
  const { passphrase } = names
  return { ...credentials, ...(passphrase === undefined ? {} : { passphrase }) } as Credentials
}

/** Reads a PEM file. Throws a `UsageError` that begins with `before`. */
export async function pemIn(file: string, before = ''): Promise<string> {
  // Accept any encoding: PEM is ASCII, apart from comments.
  const { text } = await readAnyText(file, { before, fix: 'specify a readable PEM file' })
  return text
}

/** Resolves a file name from the configuration. Throws a `UsageError` if it is not a name. */
export function pathOf(value: unknown, folder: string, what: string): string {
  if (typeof value === 'string' && value !== '') return resolve(folder, value)
  throw new UsageError(`${what} must be the name of a file`)
}

export const minSecretLength = 16

/** Reads the secrets in these files. Two files are given during a rotation. */
export async function secretsIn(
  files: readonly string[],
  key: string,
): Promise<string | readonly string[]> {
  const secrets = [...new Set((await Promise.all(files.map((file) => secretIn(file, key)))).flat())]
  return secrets.length === 1 ? (secrets[0] as string) : secrets
}

/**
 * Reads a secret, trimming whitespace and normalizing line breaks, so that invisible differences do not lock a peer
 * out. Version 0.1 did not normalize. If the two forms differ, returns both, the 0.1 form first.
 */
async function secretIn(file: string, key: string): Promise<readonly string[]> {
  const bytes = await readBytes(file, { before: `${key}: ` })
  const exact = bytes.toString('utf8').replace(/\r?\n$/, '')
  const text = decode(bytes).text.replaceAll('\r\n', '\n').trim()
  const secrets = [...new Set([exact, text])].filter(({ length }) => length >= minSecretLength)
  if (secrets.length > 0) return secrets
  throw new UsageError(
    `${key}: the secret in ${file} has ${String(text.length)} characters, at least ${String(minSecretLength)} are needed; write 32 random bytes into it, as text`,
  )
}
