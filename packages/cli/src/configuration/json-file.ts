/**
 * Reads the options of `open()` from a JSON file. In the file, `cert`, `key`, `ca` and `jaasFile` are names of
 * files, and `secretFile` names the file with the `secret`, or a list of files. The names are relative to the JSON file.
 */
import { dirname } from 'node:path'
import { credentialsIn, pathOf } from './certificate-files.ts'
import type { Configuration, Renewed } from './configuration.ts'
import { secretsIn } from './serve-flags.ts'
import type { ServeOptions } from './serve-options.ts'
import { readText } from './text-file.ts'
import { reasonOf, UsageError } from './usage-error.ts'

type Bag = Record<string, unknown>

/** Reads the file. `open()` checks the options. Throws a `UsageError` for an unreadable file. */
export async function readJsonFile(file: string): Promise<Configuration> {
  const { secretFile, ...bag } = bagOf(parse(file, await readText(file)), file)
  const folder = dirname(file)
  if (secretFile !== undefined) {
    const key = `${file}: secretFile`
    const files = [secretFile].flat().map((one) => pathOf(one, folder, key))
    bag['secret'] = await secretsIn(files, key)
  }
  const { tls, zookeeper } = bag
  const sasl = isBag(zookeeper) ? zookeeper['sasl'] : undefined
  if (isBag(sasl) && sasl['jaasFile'] !== undefined) {
    sasl['jaasFile'] = pathOf(sasl['jaasFile'], folder, `${file}: zookeeper.sasl.jaasFile`)
  }
  const secure = isBag(zookeeper) ? zookeeper['secure'] : undefined
  const renewal = async (): Promise<Renewed> => ({
    ...(isBag(secure)
      ? { zookeeper: await credentialsIn(secure, folder, `${file}: zookeeper.secure.`) }
      : {}),
    ...(isBag(tls) ? { tls: await credentialsIn(tls, folder, `${file}: tls.`) } : {}),
  })
  const read = await renewal()
  if (isBag(tls)) bag['tls'] = { ...tls, ...read.tls }
  if (isBag(zookeeper) && isBag(secure)) {
    bag['zookeeper'] = { ...zookeeper, secure: { ...secure, ...read.zookeeper } }
  }
  const options = { dir: 'conclave-data', ensemble: 'standalone', ...bag } as ServeOptions
  return {
    options,
    notes: [],
    source: file,
    http: undefined,
    renewal: isBag(tls) || isBag(secure) ? renewal : undefined,
  }
}

function parse(file: string, text: string): unknown {
  try {
    return JSON.parse(text)
  } catch (error) {
    const at = /position (\d+)/.exec(reasonOf(error))?.[1]
    const line = at === undefined ? '' : `:${String(text.slice(0, Number(at)).split('\n').length)}`
    // V8 quotes the text around the mistake, which can be the secret.
    const reason = reasonOf(error).replace(
      /^Unexpected token .* is not valid JSON$/s,
      'Unexpected token in JSON',
    )
    throw new UsageError(`${file}${line}: ${reason}; fix the JSON`)
  }
}

function bagOf(value: unknown, file: string): Bag {
  if (isBag(value)) return value
  throw new UsageError(`${file} must contain a JSON object with the options of open()`)
}

function isBag(value: unknown): value is Bag {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}
