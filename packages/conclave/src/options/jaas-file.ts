/** Reads the names and passwords for SASL from a JAAS file. No error shows any of its values. */
import { closeSync, openSync, readSync } from 'node:fs'
import { CoordinationError, messageOf } from '@conclave/core/internal'
import { badSecretOption } from '@conclave/runtime'
import { JaasSyntaxError, parseJaas, type JaasModule } from '@conclave/zookeeper'
import { isMisread, misreadAdvice, savedText } from './saved-text.ts'

/** A JAAS file, as ZooKeeper and its Java client read it. Only DIGEST-MD5 is supported, not Kerberos. */
export interface JaasFile {
  /** The name of the file. */
  readonly jaasFile: string
  /** The section to read. Default: `Server` for a peer, `Client` for a client. */
  readonly section?: string | undefined
}

/** Enough for ten thousand users. */
const maxBytes = 2 ** 20

/** One section of a file. */
export interface JaasSection {
  /** The options of all its modules. */
  readonly options: ReadonlyMap<string, string>
  /** Returns the error for a mistake in the section. */
  readonly wrong: (what: string) => CoordinationError
}

/** Reads a section. `key` is the option that names the file. Throws `BAD_OPTION`. */
export function readJaasSection(file: unknown, section: unknown, key: string): JaasSection {
  // Reject a value that looks like the content of a JAAS file instead of its name.
  if (typeof file !== 'string' || file === '' || /\{[^]*=|\n/.test(file)) {
    throw badSecretOption(`${key}.jaasFile`, file, 'expected the name of a file')
  }
  if (typeof section !== 'string') {
    throw badSecretOption(`${key}.section`, section, 'expected the name of a section')
  }
  const sections = sectionsIn(file)
  const modules = sections.get(section)
  if (modules === undefined) {
    const others = sections.size === 0 ? '' : `, only ${[...sections.keys()].join(', ')}`
    throw fault(`${file} has no section ${section}${others}: add it`)
  }
  const wrong = (what: string): CoordinationError => fault(`${file}: section ${section} ${what}`)
  if (modules.some(({ name }) => /krb5|kerberos/i.test(name))) {
    throw wrong(
      'uses Kerberos (GSSAPI), which is not supported: use DigestLoginModule, or client certificates',
    )
  }
  const options = new Map(modules.flatMap((module) => [...module.options]))
  if ([...options].flat().some(isMisread)) throw wrong(misreadAdvice)
  // Java expands `${…}`. Conclave does not, so the placeholder itself would become the password.
  if ([...options.values()].some((value) => /\$\{[^{}]*\}/.test(value))) {
    throw wrong('refers to a system property of Java with ${…}: write the value itself')
  }
  return { options, wrong }
}

function sectionsIn(file: string): ReadonlyMap<string, readonly JaasModule[]> {
  try {
    return parseJaas(textOf(file))
  } catch (error) {
    if (!(error instanceof JaasSyntaxError)) throw error
    throw fault(`${file}:${String(error.line)}: ${error.message}`)
  }
}

function textOf(file: string): string {
  const bytes = bytesOf(file)
  if (bytes.length > maxBytes) {
    throw fault(`${file} has more than ${String(maxBytes)} bytes: name a JAAS file`)
  }
  const text = savedText(bytes)
  if (text.includes('\0')) throw fault(`${file} ${misreadAdvice}`)
  return text
}

/** Reads at most one byte more than the limit. */
function bytesOf(file: string): Buffer {
  const bytes = Buffer.alloc(maxBytes + 1)
  let descriptor: number | undefined
  try {
    descriptor = openSync(file, 'r')
    let length = 0
    for (let count = 1; count > 0 && length < bytes.length; length += count) {
      count = readSync(descriptor, bytes, length, bytes.length - length, null)
    }
    return bytes.subarray(0, length)
  } catch (error) {
    throw fault(`the JAAS file ${file} cannot be read: ${messageOf(error)}; name a readable file`)
  } finally {
    if (descriptor !== undefined) closeSync(descriptor)
  }
}

function fault(message: string): CoordinationError {
  return new CoordinationError('BAD_OPTION', message)
}
