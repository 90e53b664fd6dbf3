/**
 * Reads a Java properties file, such as `zoo.cfg`. Remembers the line of each key for error messages,
 * and which keys were read.
 */
import { parseProperties, type Property } from './properties-syntax.ts'
import { readAnyText } from './text-file.ts'
import { UsageError } from './usage-error.ts'

export class Properties {
  readonly file: string
  readonly #properties: ReadonlyMap<string, Property>
  readonly #asked = new Set<string>()

  constructor(file: string, properties: ReadonlyMap<string, Property>) {
    this.file = file
    this.#properties = properties
  }

  static async read(file: string): Promise<Properties> {
    return new Properties(file, parseProperties(await readAnyText(file)))
  }

  text(key: string): string | undefined {
    this.#asked.add(key)
    const value = this.#properties.get(key)?.value
    return value === '' ? undefined : value
  }

  integer(key: string, min: number, max = Number.MAX_SAFE_INTEGER): number | undefined {
    const value = this.text(key)
    if (value === undefined) return undefined
    const number = Number(value)
    if (/^[+-]?\d+$/.test(value) && number >= min && number <= max) return number
    throw this.wrong(key, `expected an integer from ${String(min)} to ${String(max)}`)
  }

  flag(key: string): boolean | undefined {
    const value = this.text(key)?.toLowerCase()
    if (value === undefined) return undefined
    if (value === 'true' || value === 'false') return value === 'true'
    throw this.wrong(key, 'expected true or false')
  }

  /** Returns all keys with this prefix. */
  keysFrom(prefix: string): readonly string[] {
    return [...this.#properties.keys()].filter((key) => key.startsWith(prefix))
  }

  /** Returns the error for an invalid value. `fix` says what to do. A doubt about the value is often the cause. */
  wrong(key: string, fix: string): UsageError {
    const { value = '', doubt } = this.#properties.get(key) ?? {}
    const cause = value === '' || doubt === undefined ? '' : `; the value ${doubt}`
    return new UsageError(`${this.placeOf(key)}: ${key} is ${value}: ${fix}${cause}`)
  }

  /** Returns the file and line of a key. */
  placeOf(key: string): string {
    return `${this.file}:${String(this.#properties.get(key)?.line ?? 0)}`
  }

  /** The keys that were never read. */
  get unknownKeys(): readonly string[] {
    return [...this.#properties.keys()].filter((key) => !this.#asked.has(key))
  }

  /** Warnings about values that were read, but may mean something else than their author thinks. */
  get doubts(): readonly string[] {
    return [...this.#properties].flatMap(([key, { doubt }]) =>
      doubt === undefined || !this.#asked.has(key) ? [] : [`${this.placeOf(key)}: ${key} ${doubt}`],
    )
  }
}
