/**
 * Encodes the values that are stored as JSON: results of `once`, checkpoints, and the data of schedules and members.
 * They take what a map takes. If JSON would change a value, an exact copy is stored beside it, as MessagePack in base64.
 * The JSON then serves operators, and readers that do not know the copy.
 */
import { Buffer } from 'node:buffer'
import { packData, unpackValue } from './message-pack.ts'
import { plainData, tooLarge, type Destination } from './plain-data.ts'

/** A value as it is stored. */
export interface JsonValue {
  /** The JSON. A `bigint` is a string in it, and `undefined` as the whole value is `null`. */
  readonly text: string
  /** The exact copy; `undefined` if the JSON is exact. */
  readonly exact: string | undefined
}

/**
 * Encodes a value. Throws `BAD_ARGUMENT` or `LIMIT_EXCEEDED`. The limit applies to `sizeOf` the JSON, which also bounds
 * the exact copy.
 */
export function encodeJson(
  value: unknown,
  to: Destination,
  sizeOf: (text: string) => number = (text) => Buffer.byteLength(text),
): JsonValue {
  const beyondJson = new Set<string>()
  const plain = plainData(value, to, (field) => beyondJson.add(typeof field))
  const replacer = beyondJson.has('bigint') ? withoutBigint : undefined
  const text = (JSON.stringify(value, replacer) as string | undefined) ?? 'null'
  const size = sizeOf(text)
  if (size > to.maxBytes) throw tooLarge(to, size)
  if (beyondJson.size === 0) return { text, exact: undefined }
  return {
    text,
    exact: Buffer.from(packData(plain, { ...to, maxBytes: Infinity })).toString('base64'),
  }
}

/** Returns the value of its parsed JSON, or of its exact copy if there is one. */
export function decodeJson(json: unknown, exact: string | undefined): unknown {
  return exact === undefined ? json : unpackValue(Buffer.from(exact, 'base64'))
}

/** Returns the two fields for a record that is itself JSON. Both are `undefined` if the value is. Throws like `encodeJson`. */
export function jsonFields(
  ...given: Parameters<typeof encodeJson>
): [json: unknown, exact: string | undefined] {
  if (given[0] === undefined) return [undefined, undefined]
  const { text, exact } = encodeJson(...given)
  return [JSON.parse(text), exact]
}

function withoutBigint(_key: string, value: unknown): unknown {
  return typeof value === 'bigint' ? String(value) : value
}
