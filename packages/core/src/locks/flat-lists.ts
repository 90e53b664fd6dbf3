/** Reads the flat JSON lists of the lock table, which come from sessions and from other peers. */
import type { LockValue } from '../api/lock-line.ts'

/** For each code, the types of its fields: `n` is a safe integer from 0, and `s` a string. */
export type Shapes = readonly string[]

/** The shapes of `lockOps`. */
export const opShapes: Shapes = ['nsn', 'nsnn', 'nn', '', 's', 'nsn', 'ns', 'nsn']

const stringType = 's'.charCodeAt(0)

export class FlatList {
  readonly #values: readonly LockValue[]
  #at = 0

  constructor(values: readonly LockValue[]) {
    this.#values = values
  }

  /** Returns `null` unless the whole text has these shapes. */
  static parse(text: string, shapes: Shapes): FlatList | null {
    const values = parseArray(text)
    if (values === null) return null
    for (let at = 0; at < values.length;) {
      const code = values[at++]
      const shape = isCount(code) ? shapes[code] : undefined
      if (shape === undefined) return null
      for (let field = 0; field < shape.length; field += 1) {
        const value = values[at++]
        const wantsString = shape.charCodeAt(field) === stringType
        if (wantsString ? typeof value !== 'string' : !isCount(value)) return null
      }
    }
    return new FlatList(values as LockValue[])
  }

  get hasMore(): boolean {
    return this.#at < this.#values.length
  }

  number(): number {
    return this.#values[this.#at++] as number
  }

  string(): string {
    return this.#values[this.#at++] as string
  }
}

function isCount(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0
}

function parseArray(text: string): readonly unknown[] | null {
  try {
    const values: unknown = JSON.parse(text)
    return Array.isArray(values) ? values : null
  } catch {
    return null
  }
}
