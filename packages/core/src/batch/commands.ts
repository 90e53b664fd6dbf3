/**
 * *Commands* are the mutations of a map that are plain data, so that the leader can run them. A recipe runs the same objects
 * if it has read the keys itself. take.ts has the command of limiters, and table-batch.ts reads all of them.
 */
import { withExpiryOf, type Entry } from './entry.ts'
import type { FieldWriter } from './fields.ts'
import { packNumber, unpackNumber } from './numbers.ts'
import { unexpired, type Addition, type Mutation, type Step, type Time } from './write-set.ts'

/** Numbers are never reused. */
export const commandKinds = { put: 1, add: 2, remove: 3, increment: 4, take: 5 } as const

export interface Command<T> extends Mutation<T> {
  readonly kind: (typeof commandKinds)[keyof typeof commandKinds]
  writeArguments(writer: FieldWriter): void
  /** Appends a result to those of its batch. */
  saveResult(result: T, numbers: number[]): void
  /** Reverses `saveResult`. `timeMs` is when the leader has run the batch. */
  loadResult(next: () => number, timeMs: number): T
}

export function isCommand<T>(change: Mutation<T>): change is Command<T> {
  return 'kind' in change
}

/** Stores an entry, whatever is there. */
export class Put implements Command<undefined> {
  readonly kind = commandKinds.put
  readonly isStrict = true
  readonly adds: Addition
  readonly #entry: Entry

  constructor(adds: Addition, entry: Entry) {
    this.adds = adds
    this.#entry = entry
  }

  get payload(): Uint8Array {
    return this.#entry.payload
  }

  apply(): Step<undefined> {
    return { entry: this.#entry, result: undefined }
  }

  writeArguments(writer: FieldWriter): void {
    writeNewEntry(writer, this.adds, this.#entry.ttlMs)
    writer.payload(this.#entry.payload)
  }

  saveResult(): void {
    // It has none.
  }

  loadResult(): undefined {
    return undefined
  }
}

/** Stores an entry if the key is absent or has expired. The result says whether it has. */
export class Add implements Command<boolean> {
  readonly kind = commandKinds.add
  readonly isStrict = true
  readonly saveResult = saveFlag
  readonly loadResult = loadFlag
  readonly adds: Addition
  readonly #entry: Entry

  constructor(adds: Addition, entry: Entry) {
    this.adds = adds
    this.#entry = entry
  }

  apply(entry: Entry | undefined, time: Time): Step<boolean> {
    const isFree = unexpired(entry, time) === undefined
    return { entry: isFree ? this.#entry : entry, result: isFree }
  }

  writeArguments(writer: FieldWriter): void {
    writeNewEntry(writer, this.adds, this.#entry.ttlMs)
    writer.payload(this.#entry.payload)
  }
}

/** Removes an entry. The result is false if it was absent or had expired. */
export const removeEntry: Command<boolean> = {
  kind: commandKinds.remove,
  isStrict: true,
  apply: (entry, time) => ({ entry: undefined, result: unexpired(entry, time) !== undefined }),
  writeArguments: () => undefined,
  saveResult: saveFlag,
  loadResult: loadFlag,
}

/** Returns the error of an increment that has found another value than a number, or would give this inexact sum. */
export type IncrementError = (cause: Entry | number) => Error

/** Adds to a number. Only a key that is absent or has expired gets `ttlMs`. The result is the sum. */
export class Increment implements Command<number> {
  readonly kind = commandKinds.increment
  readonly isStrict = true
  readonly adds: Addition
  readonly #by: number
  readonly #ttlMs: number | undefined
  readonly #errorOf: IncrementError

  constructor(adds: Addition, by: number, ttlMs: number | undefined, errorOf: IncrementError) {
    this.adds = adds
    this.#by = by
    this.#ttlMs = ttlMs
    this.#errorOf = errorOf
  }

  apply(entry: Entry | undefined, time: Time): Step<number> {
    const old = unexpired(entry, time)
    const value = old && unpackNumber(old.payload)
    if (old !== undefined && value === undefined) throw this.#errorOf(old)
    const result = (value ?? 0) + this.#by
    if (Math.abs(result) > Number.MAX_SAFE_INTEGER) throw this.#errorOf(result)
    const next = { payload: packNumber(result), ttlMs: this.#ttlMs, expiresMs: Infinity }
    return { entry: withExpiryOf(old, next), result }
  }

  writeArguments(writer: FieldWriter): void {
    writeNewEntry(writer, this.adds, this.#ttlMs)
    writer.number(this.#by)
  }

  saveResult(result: number, numbers: number[]): void {
    numbers.push(result)
  }

  loadResult(next: () => number): number {
    return next()
  }
}

function writeNewEntry(writer: FieldWriter, { storedKey }: Addition, ttlMs = 0): void {
  writer.key(storedKey)
  writer.number(ttlMs)
}

function saveFlag(result: boolean, numbers: number[]): void {
  numbers.push(Number(result))
}

function loadFlag(next: () => number): boolean {
  return next() === 1
}
