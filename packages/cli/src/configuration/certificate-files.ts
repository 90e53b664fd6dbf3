/** Reads certificates and keys from files. */
import { resolve } from 'node:path'
import type { OpenOptions } from 'conclave'
import { readAnyText } from './text-file.ts'
import { UsageError } from './usage-error.ts'

type Credentials = NonNullable<OpenOptions['tls']>

/**
 * Reads the files that `cert`, `key` and `ca` name, relative to `folder`. Missing names are left to
 * `open()`. Throws a `UsageError` that names the key, with `before` in front.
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
  // Only the comments in a PEM file can have other characters than ASCII, in any encoding.
  const { text } = await readAnyText(file, { before, fix: 'specify a readable PEM file' })
  return text
}

/** Resolves a file name from the configuration. Throws a `UsageError` if it is not a name. */
export function pathOf(value: unknown, folder: string, what: string): string {
  if (typeof value === 'string' && value !== '') return resolve(folder, value)
  throw new UsageError(`${what} must be the name of a file`)
}
