/**
 * The format of a dump, and its parser. Each line is JSON for a znode, a sequence number or a quota. The parser
 * validates every line, because people edit dumps.
 */
import { isUtf8 } from 'node:buffer'
import { TextDecoder } from 'node:util'
import { CoordinationError, isError, pathFault } from '@conclave/core/internal'
import type { AclLine, QuotaLimits } from '@conclave/core'
import { inUtf8, misreadAdvice } from '../../options/saved-text.ts'

/** A line of a dump. A sequence number or a quota has a line of its own, after all znodes. */
export interface DumpedZnode {
  readonly path: string
  /** The data, if it is UTF-8. */
  readonly text?: string
  /** The data, if it is not UTF-8. */
  readonly base64?: string
  /** Missing if every session may do everything. */
  readonly acl?: readonly AclLine[]
  /** The session that an ephemeral znode belonged to. */
  readonly ephemeralOwner?: string
  /** The number of the next sequential child. */
  readonly nextSequence?: number
  readonly quota?: QuotaLimits
}

const utf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })

/** Returns data as `text`, or as `base64` if it is not UTF-8. */
export function dumpedData(data: Uint8Array): Pick<DumpedZnode, 'text' | 'base64'> {
  try {
    return { text: utf8.decode(data) }
  } catch {
    return { base64: Buffer.from(data.buffer, data.byteOffset, data.length).toString('base64') }
  }
}

/** Returns the data of a line. */
export function dataOf({ text, base64 }: DumpedZnode): Uint8Array {
  return base64 === undefined ? Buffer.from(text ?? '') : Buffer.from(base64, 'base64')
}

const keys = ['path', 'text', 'base64', 'acl', 'ephemeralOwner', 'nextSequence', 'quota']
/** More than the largest znode as base64. */
const maxLineBytes = 64 * 1024 * 1024

/** Reads the lines of a dump, and skips empty ones. Throws `BAD_BACKUP` with the number of an invalid line. */
export async function* linesOf(
  source: AsyncIterable<Uint8Array>,
): AsyncGenerator<DumpedZnode, void, undefined> {
  let waiting: Uint8Array[] = []
  let waitingBytes = 0
  let number = 0
  for await (const bytes of inUtf8(source, badUtf16)) {
    let start = 0
    for (let end = bytes.indexOf(10); end >= 0; end = bytes.indexOf(10, start)) {
      number += 1
      const line = parseLine(Buffer.concat([...waiting, bytes.subarray(start, end)]), number)
      if (line !== null) yield line
      waiting = []
      waitingBytes = 0
      start = end + 1
    }
    waiting.push(bytes.subarray(start))
    waitingBytes += bytes.length - start
    if (waitingBytes > maxLineBytes) throw badLine(number + 1, 'it has more than 64 MiB')
  }
  const last = parseLine(Buffer.concat(waiting), number + 1)
  if (last !== null) yield last
}

function badUtf16(cause: unknown): CoordinationError {
  const message = 'the dump begins as UTF-16, but is cut short or damaged: dump again'
  return new CoordinationError('BAD_BACKUP', message, { cause })
}

function parseLine(bytes: Buffer, number: number): DumpedZnode | null {
  if (bytes.includes(0) || !isUtf8(bytes)) throw badLine(number, `it ${misreadAdvice}`)
  let line: unknown
  try {
    const text = utf8.decode(bytes).trim()
    if (text === '') return null
    line = JSON.parse(text)
  } catch (error) {
    throw badLine(number, isError(error) ? error.message : String(error))
  }
  // A failed `conclave dump` ends its output with such a line.
  if (typeof line === 'object' && line !== null && 'incomplete' in line) {
    const message = `the dump is incomplete: it has failed at line ${String(number)}. Dump again`
    throw new CoordinationError('BAD_BACKUP', message)
  }
  const fault = faultOf(line)
  if (fault !== null) throw badLine(number, fault)
  return line as DumpedZnode
}

function faultOf(line: unknown): string | null {
  if (typeof line !== 'object' || line === null) return 'it is no JSON object'
  const { path, text, base64, acl, nextSequence, quota } = line as Record<string, unknown>
  if (typeof path !== 'string') return 'it has no path'
  const unknown = Object.keys(line).find((key) => !keys.includes(key))
  if (unknown !== undefined) return `it has the unknown field ${unknown}`
  const fault = pathFault(path)
  if (fault !== null) return `its path is invalid: ${fault}`
  if (text !== undefined && typeof text !== 'string') return 'its text is no string'
  if (base64 !== undefined && !isBase64(base64)) return 'its base64 is invalid'
  if (text !== undefined && base64 !== undefined) return 'it has text and base64: expected only one'
  if (acl !== undefined && !Array.isArray(acl)) return 'its acl is no list'
  if (nextSequence !== undefined && !isSequence(nextSequence)) {
    return 'its nextSequence is no integer from 0 to 2147483647'
  }
  if (quota !== undefined && (typeof quota !== 'object' || quota === null)) {
    return 'its quota is no object'
  }
  return null
}

function isSequence(value: unknown): boolean {
  return typeof value === 'number' && Number.isInteger(value) && value >= 0 && value < 2 ** 31
}

function isBase64(value: unknown): boolean {
  return typeof value === 'string' && Buffer.from(value, 'base64').toString('base64') === value
}

function badLine(number: number, what: string): CoordinationError {
  const message = `line ${String(number)} of the dump is invalid: ${what}. Correct it, then load again`
  return new CoordinationError('BAD_BACKUP', message)
}
