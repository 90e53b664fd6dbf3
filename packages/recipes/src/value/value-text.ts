/** Converts a shared value to and from the text of its znode. */
import { Buffer } from 'node:buffer'
import { CoordinationError } from '@conclave/core'
import { messageOf, show } from '@conclave/core/internal'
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
  readonly #format: (value: T) => string
  readonly #maxBytes: number

  constructor({ parse, format }: ValueFormat<T>, maxBytes: number) {
    this.#maxBytes = maxBytes
    if (parse !== undefined) checkFunction(parse, 'the option parse')
    if (format !== undefined) checkFunction(format, 'the option format')
    this.#parse = parse ?? (JSON.parse as (text: string) => T)
    const isPlain = parse !== undefined
    this.#format =
      format ?? ((value) => (isPlain && typeof value === 'string' ? value : JSON.stringify(value)))
  }

  /** Returns the value of a text. Throws if it is not valid. */
  parse(text: string): T {
    const value = this.#parse(text)
    if (value === undefined || Number.isNaN(value)) throw new Error(`parse returned ${show(value)}`)
    // Number('') is 0: an empty znode must not become a limit of 0.
    if (typeof value === 'number' && text.trim() === '') throw new Error('the text is empty')
    return value
  }

  /** Returns the text of a value. Throws `BAD_ARGUMENT` if other processes could not read it, or `LIMIT_EXCEEDED`. */
  format(value: T): string {
    let bytes: number
    try {
      const text = this.#format(value)
      if (typeof text !== 'string') throw new Error(`its text is ${show(text)}`)
      bytes = Buffer.byteLength(text)
      if (bytes <= this.#maxBytes) {
        this.parse(text)
        return text
      }
    } catch (error) {
      const message = `the new value ${show(value)} is not valid: ${messageOf(error)}`
      throw new CoordinationError('BAD_ARGUMENT', message, { cause: error })
    }
    const message = `the new value has ${String(bytes)} bytes as text, and the limit is ${String(this.#maxBytes)}; split it into several values, or keep it elsewhere and share its address`
    throw new CoordinationError('LIMIT_EXCEEDED', message)
  }
}
