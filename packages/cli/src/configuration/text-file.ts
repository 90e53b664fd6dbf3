/** Reads configuration files, certificates and secrets, in UTF-8, or in UTF-16 with a byte order mark. */
import { createReadStream } from 'node:fs'
import { resolve } from 'node:path'
import type { Readable } from 'node:stream'
import type { OpenOptions } from 'conclave'
import { isMisread, misreadAdvice, savedText } from 'conclave/internal-text'
import { reasonOf, UsageError } from './usage.ts'

interface Messages {
  /** The start of an error message: the setting that names the file, and a colon. */
  readonly before?: string
  /** The end of an error message: what to do. */
  readonly fix?: string
}

/** Reads a file. Throws a `UsageError` if it cannot be read, or any part of it does not decode. */
export async function readText(file: string, messages: Messages = {}): Promise<string> {
  const text = await readCommentedText(file, messages)
  if (isMisread(text)) throw notText(file, messages)
  return text
}

/** Reads a file whose comments may be in any encoding. The caller checks its values with `isMisread`. */
export async function readCommentedText(file: string, messages: Messages = {}): Promise<string> {
  const { before = '', fix = 'specify a readable file' } = messages
  const bytes = await readBounded(createReadStream(file), file).catch((error: unknown) => {
    throw new UsageError(`${before}${reasonOf(error)}; ${fix}`)
  })
  const text = savedText(bytes)
  // NUL characters indicate a binary file, or UTF-16 without a byte order mark.
  if (text.includes('\0')) throw notText(file, messages)
  return text
}

function notText(file: string, { before = '', fix }: Messages): UsageError {
  const hint = fix === undefined ? '' : `, or ${fix}`
  return new UsageError(`${before}${file} ${misreadAdvice}${hint}`)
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
export function pemIn(file: string, before = ''): Promise<string> {
  return readCommentedText(file, { before, fix: 'specify a readable PEM file' })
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
  const secrets = [...new Set(await Promise.all(files.map((file) => secretIn(file, key))))]
  return secrets.length === 1 ? (secrets[0] as string) : secrets
}

/** Reads a secret, trimming whitespace and normalizing line breaks, so that invisible differences do not lock a peer out. */
async function secretIn(file: string, key: string): Promise<string> {
  const fix = 'specify a readable file with a secret as text, as from openssl rand -hex 32'
  const text = (await readText(file, { before: `${key}: `, fix })).replaceAll('\r\n', '\n').trim()
  if (text.length >= minSecretLength) return text
  throw new UsageError(
    `${key}: the secret in ${file} has ${String(text.length)} characters, at least ${String(minSecretLength)} are needed; write 32 random bytes into it, as text`,
  )
}
