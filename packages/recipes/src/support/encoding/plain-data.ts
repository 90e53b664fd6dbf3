/**
 * Decides which values the recipes accept: the JSON types, dates, the values of Temporal, bytes, `undefined` and 64-bit integers. The formats are
 * in message-pack.ts and json-text.ts. Both would alter other values in silence, such as a function or a `Set`.
 *
 * A class instance becomes what its `toJSON` returns, or else its fields, without those that are functions. It is refused if that
 * leaves no field, or if its getters show more than that.
 *
 * Invariant: the work is bounded by the size limit, whatever the value is.
 */
import { CoordinationError } from '@conclave/core'
import { isBytes, messageOf, show } from '@conclave/core/internal'
import { classOf } from '@conclave/runtime'
import { hiddenGetterOf } from './hidden-state.ts'
import { isTemporalTag, markTemporal, type TemporalMark } from './temporal-values.ts'

/** Far less than the call stack allows, in any reader. */
const maxDepth = 1_000
const maxShownKeys = 12
const usualRemedy = 'use objects, arrays, strings, numbers, booleans, dates and bytes'

/** Where a value goes. */
export interface Destination {
  /** Names the value in errors, such as `the value for map carts`. */
  readonly what: string
  readonly maxBytes: number
  /** What to do about a value that is too large. */
  readonly remedy: string
  /** The number of keys at the start of a path that belong to a recipe's wrapper, and that errors omit. Default: 0. */
  readonly wrapperDepth?: number
}

/** The keys that lead from a value to one of its fields. */
export type FieldPath = readonly (string | number)[]

/** Receives each field that JSON would change or drop. `path` is valid only during the call. */
type OnBeyondJson = (field: unknown, path: FieldPath) => void

/** A value that has been checked. */
export interface PlainData {
  /** The value, as objects of this realm. It shares with the value all parts that needed no change. */
  readonly data: unknown
  /** The strings and keys that msgpackr would change; `undefined` if there are none. */
  readonly fragileTexts: readonly string[] | undefined
  /** The marks of the strings that stand for values of Temporal; `undefined` if there are none. */
  readonly temporals: readonly TemporalMark[] | undefined
  /** The number of fields of its largest object. */
  readonly maxFieldCount: number
}

/** Checks a value. Throws `BAD_ARGUMENT` with the path of a field, or `LIMIT_EXCEEDED` if it is certainly too large. */
export function plainData(value: unknown, to: Destination, onBeyondJson?: OnBeyondJson): PlainData {
  return new Walk(value, to, onBeyondJson)
}

/** Returns the error for a value that is too large. `size` is a number of bytes, or a text such as `at least 70`. */
export function tooLarge(
  { what, maxBytes, remedy }: Destination,
  size: number | string,
): CoordinationError {
  const message = `${what} has ${String(size)} bytes, and the limit is ${String(maxBytes)}: ${remedy}`
  return new CoordinationError('LIMIT_EXCEEDED', message)
}

/** Returns the subject of a sentence about a field, such as `its field items[3].tags`. */
export function describeField(path: FieldPath): string {
  if (path.length === 0) return 'it'
  const steps = path.slice(0, maxShownKeys).map((key) => {
    const isName = typeof key === 'string' && /^[a-z_$][\w$]{0,79}$/i.test(key)
    return isName ? `.${key}` : `[${show(key)}]`
  })
  return `its field ${steps.join('').replace(/^\./, '')}${path.length > maxShownKeys ? '…' : ''}`
}

/** Ends a walk. Its message continues the sentence that `describeField` begins. */
class Refusal extends Error {
  readonly remedy: string

  constructor(message: string, remedy = usualRemedy) {
    super(message)
    this.remedy = remedy
  }
}

const overflow = new Error('the value is too large')
/** Stands for a function or a symbol in a class instance. */
const omitted = Symbol('omitted')

class Walk implements PlainData {
  readonly data: unknown
  fragileTexts: string[] | undefined
  temporals: TemporalMark[] | undefined
  maxFieldCount = 0
  readonly #onBeyondJson: OnBeyondJson | undefined
  readonly #path: (string | number)[] = []
  /** The objects along `#path`. */
  readonly #ancestors: object[] = []
  /** The size limit, minus the least that the parts so far take in any format. */
  #leftBytes: number
  /** The number of strings so far, without keys. */
  #stringCount = 0

  constructor(value: unknown, to: Destination, onBeyondJson: OnBeyondJson | undefined) {
    this.#onBeyondJson = onBeyondJson
    this.#leftBytes = to.maxBytes
    try {
      const data = this.#value(value, false)
      if (data === omitted) throw new Refusal('has a toJSON that returns no data')
      this.data = data
    } catch (cause) {
      if (cause === overflow)
        throw tooLarge(to, `at least ${String(to.maxBytes - this.#leftBytes)}`)
      const isRefusal = cause instanceof Refusal
      const fault = isRefusal ? cause.message : `cannot be read (${messageOf(cause)})`
      const message = `${to.what} cannot be encoded: ${describeField(this.#path.slice(to.wrapperDepth))} ${fault}; ${isRefusal ? cause.remedy : usualRemedy}`
      throw new CoordinationError('BAD_ARGUMENT', message, isRefusal ? {} : { cause })
    }
  }

  #value(value: unknown, isInInstance: boolean): unknown {
    if (typeof value === 'string') {
      this.#stringCount += 1
      return this.#text(value)
    }
    if (typeof value === 'number') return Number.isFinite(value) ? value : this.#beyondJson(value)
    if (typeof value === 'object') return value === null ? null : this.#object(value, isInInstance)
    if (typeof value === 'boolean') return value
    if (value === undefined) return this.#beyondJson<unknown>(value)
    if (typeof value === 'bigint') {
      if (value >= -(2n ** 63n) && value < 2n ** 64n) return this.#beyondJson(value)
      throw new Refusal('is a bigint of more than 64 bits')
    }
    if (isInInstance) return omitted
    throw new Refusal(`is a ${typeof value}`)
  }

  #text(text: string): string {
    this.#spend(text.length)
    if (text.charCodeAt(0) === 0xfeff || !text.isWellFormed()) (this.fragileTexts ??= []).push(text)
    return text
  }

  #object(value: object, isInInstance: boolean): unknown {
    if (isBytes(value)) return this.#bytes(value)
    if (this.#ancestors.includes(value)) throw new Refusal('is a circular reference')
    if (this.#ancestors.push(value) > maxDepth)
      throw new Refusal(`is deeper than ${maxDepth} levels`)
    const data = Array.isArray(value)
      ? this.#list(value, isInInstance)
      : this.#record(value, isInInstance)
    this.#ancestors.pop()
    return data
  }

  #record(value: object, isInInstance: boolean): unknown {
    const prototype = Object.getPrototypeOf(value) as object | null
    const kind = prototype === Object.prototype ? 'Object' : classOf(value)
    if (kind === 'Date') return this.#beyondJson(new Date((value as Date).getTime()))
    if (kind === 'ArrayBuffer') return this.#bytes(new Uint8Array(value as ArrayBuffer))
    if (kind !== 'Object' && isTemporalTag(kind)) return this.#temporal(value, kind)
    const { toJSON } = value as { readonly toJSON?: unknown }
    if (typeof toJSON === 'function') {
      // A `URL` would come back as a string.
      if (kind !== 'Object' && toJSON === builtInToJsonOf(kind))
        throw new Refusal(`is an object of the class ${kind}`, 'store what its toJSON() returns')
      const json: unknown = toJSON.call(value)
      if (json !== value) return this.#value(json, true)
    }
    // A class of a library can have a tag of its own. A built-in class, or one without fields, hides its content.
    if (kind !== 'Object' && (kind in globalThis || Object.keys(value).length === 0)) {
      throw new Refusal(`is an object of the class ${kind}`)
    }
    if (prototype === Object.prototype) return this.#fields(value, isInInstance)
    // An object literal of another realm, such as Jest's, is no class instance.
    const isInstance = prototype !== null && Object.getPrototypeOf(prototype) !== null
    const fields = { ...value }
    const hidden = isInstance ? hiddenGetterOf(value, fields) : undefined
    if (hidden !== undefined)
      throw new Refusal(`is an instance without toJSON whose getter ${hidden} reads private state`)
    const data = this.#fields(fields, isInInstance || isInstance)
    if (!isInstance || Object.keys(data).length > 0) return data
    throw new Refusal(
      `is an instance of ${classNameOf(value)} without a public field, and would come back as {}`,
      'give its class a toJSON, or pass a plain object',
    )
  }

  #temporal(value: object, tag: string): unknown {
    const [text, mark] = markTemporal(this.#beyondJson(value), tag, this.#stringCount)
    this.temporals ??= []
    this.temporals.push(mark)
    return this.#value(text, false)
  }

  #fields(fields: object, isInInstance: boolean): object {
    let copy: Record<string, unknown> | undefined
    const keys = Object.keys(fields)
    this.maxFieldCount = Math.max(this.maxFieldCount, keys.length)
    for (const key of keys) {
      this.#path.push(key)
      const field = (fields as Record<string, unknown>)[key]
      const data = this.#value(field, isInInstance)
      if (data === omitted) Reflect.deleteProperty((copy ??= { ...fields }), key)
      else {
        this.#spend(1)
        if (key === '__proto__') (this.fragileTexts ??= []).push(key)
        this.#text(key)
        if (!Object.is(data, field)) (copy ??= { ...fields })[key] = data
      }
      this.#path.pop()
    }
    return copy ?? fields
  }

  #list(items: readonly unknown[], isInInstance: boolean): readonly unknown[] {
    this.#spend(items.length)
    let copy: unknown[] | undefined
    for (let at = 0; at < items.length; at += 1) {
      this.#path.push(at)
      const item = items[at]
      const data = this.#value(item, isInInstance)
      if (!Object.is(data, item)) (copy ??= Array.from(items))[at] = data === omitted ? null : data
      this.#path.pop()
    }
    return copy ?? items
  }

  #bytes(bytes: Uint8Array): Uint8Array {
    this.#spend(bytes.length)
    this.#beyondJson(bytes)
    // msgpackr does not recognize the bytes of another realm.
    return new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length)
  }

  #beyondJson<Field>(field: Field): Field {
    this.#onBeyondJson?.(field, this.#path)
    return field
  }

  #spend(bytes: number): void {
    this.#leftBytes -= bytes
    if (this.#leftBytes < 0) throw overflow
  }
}

/** Returns the `toJSON` of the global class with this name, if there is one. */
function builtInToJsonOf(name: string): unknown {
  const builtIn = Reflect.get(globalThis, name) as
    | { readonly prototype?: object }
    | null
    | undefined
  return builtIn?.prototype && Reflect.get(builtIn.prototype, 'toJSON')
}

function classNameOf({
  constructor,
}: {
  readonly constructor?: { readonly name?: unknown }
}): string {
  const name = constructor?.name
  return typeof name === 'string' && name !== '' && name !== 'Object'
    ? `the class ${name}`
    : 'a class'
}
