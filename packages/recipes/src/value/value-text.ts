/** Converts a shared value to and from the text of its znode. */
import { Buffer } from 'node:buffer'
import { isDeepStrictEqual } from 'node:util'
import { CoordinationError } from '@conclave/core'
import { isBytes, messageOf, show } from '@conclave/core/internal'
import { classOf } from '@conclave/runtime'
import {
  describeField,
  plainData,
  tooLarge,
  type Destination,
  type FieldPath,
} from '../support/encoding/plain-data.ts'
import { isSameTemporal, isTemporalTag } from '../support/encoding/temporal-values.ts'
import { checkFunction } from '../support/option-checks.ts'

/** How a value is read and written. */
export interface ValueFormat<T> {
  /**
   * Parses the stored text; for example, pass `Number`. The text is invalid if this function throws, returns `NaN` or
   * `undefined`, or turns an empty text into a number. Default: `JSON.parse`.
   */
  readonly parse?: ((text: string) => T) | undefined
  /** Returns the text of a value. Default: `JSON.stringify`; with `parse`, a string is written as it is. */
  readonly format?: ((value: T) => string) | undefined
}

/** Parses and formats values, and rejects invalid ones. */
export class ValueText<T> {
  readonly #parse: (text: string) => T
  readonly #format: ((value: T) => string) | undefined
  readonly #writesStringsAsIs: boolean
  readonly #destination: Destination

  constructor({ parse, format }: ValueFormat<T>, maxBytes: number) {
    if (parse !== undefined) checkFunction(parse, 'the option parse')
    if (format !== undefined) checkFunction(format, 'the option format')
    this.#parse = parse ?? (JSON.parse as (text: string) => T)
    this.#format = format
    this.#writesStringsAsIs = parse !== undefined
    const remedy = 'split it into several values, or keep it elsewhere and share its address'
    this.#destination = { what: 'the new value', maxBytes, remedy }
  }

  /** Returns the value of a text. Throws if it is not valid. */
  parse(text: string): T {
    const value = this.#parse(text)
    if (value === undefined || Number.isNaN(value)) throw new Error(`parse returned ${show(value)}`)
    // Number('') is 0: an empty znode must not become a limit of 0.
    if (typeof value === 'number' && text.trim() === '') throw new Error('the text is empty')
    return value
  }

  /** Returns the text of a value. Throws `BAD_ARGUMENT` if other processes would not read it back, or `LIMIT_EXCEEDED`. */
  format(value: T): string {
    const to = this.#destination
    const beyondJson: [field: unknown, path: FieldPath][] = []
    if (this.#format === undefined)
      plainData(value, to, (field, path) => beyondJson.push([field, [...path]]))
    let bytes: number
    try {
      const text = this.#textOf(value)
      bytes = Buffer.byteLength(text)
      if (bytes <= to.maxBytes) {
        const parsed = this.parse(text)
        // The option `parse` may restore such a field, for example a date.
        for (const [field, path] of beyondJson) assertKept(field, path, parsed)
        return text
      }
    } catch (error) {
      const bigint = beyondJson.find(([field]) => typeof field === 'bigint')
      const reason = bigint ? notJson(bigint[1]) : messageOf(error)
      const message = `the new value ${show(value)} is not valid: ${reason}`
      throw new CoordinationError('BAD_ARGUMENT', message, { cause: error })
    }
    throw tooLarge(to, bytes)
  }

  #textOf(value: T): string {
    const isAsIs = this.#writesStringsAsIs && typeof value === 'string'
    const text: unknown = this.#format
      ? this.#format(value)
      : isAsIs
        ? value
        : JSON.stringify(value)
    if (typeof text !== 'string') throw new Error(`its text is ${show(text)}`)
    // Readers skip a byte order mark, which an editor may have left in the znode.
    if (text.startsWith('\ufeff'))
      throw new Error('its text begins with a byte order mark; remove that')
    if (!text.isWellFormed())
      throw new Error('its text has half a surrogate pair; cut text between characters')
    return text
  }
}

/** Throws unless the parsed value has an equal field at the path. A missing field equals one that is `undefined`. */
function assertKept(field: unknown, path: FieldPath, parsed: unknown): void {
  const found = path.reduce(
    (holder, key) => (holder as Record<string, unknown> | null | undefined)?.[key],
    parsed,
  )
  if (!isEqual(field, found)) throw new Error(notJson(path))
}

function isEqual(field: unknown, found: unknown): boolean {
  if (isBytes(field) && isBytes(found)) return Buffer.compare(field, found) === 0
  const tag = typeof field === 'object' && field !== null ? classOf(field) : ''
  return isTemporalTag(tag)
    ? isSameTemporal(field as object, found, tag)
    : isDeepStrictEqual(field, found)
}

function notJson(path: FieldPath): string {
  return `${describeField(path)} would not come back from JSON; store it as text, or pass the options parse and format`
}
