/**
 * Type checks and error helpers that work across JavaScript realms. Jest runs each test file in its own realm, where
 * errors and buffers from Node's modules fail `instanceof Error` and `instanceof Uint8Array`.
 */

/** A thrown object can be a whole response, with its socket. */
const maxShownObjects = 20
const maxContentLength = 1_000

export function tagOf(value: unknown): string {
  return Object.prototype.toString.call(value)
}

/** Returns true for an `Error` or a `DOMException`. */
export function isError(value: unknown): value is Error {
  return value instanceof Error || Error.isError(value)
}

/** Returns true for a `Uint8Array`, including a `Buffer`. */
export function isBytes(value: unknown): value is Uint8Array {
  return (
    value instanceof Uint8Array ||
    (ArrayBuffer.isView(value) && tagOf(value) === '[object Uint8Array]')
  )
}

/**
 * Returns the message of an error, or any other thrown value as a string, with the content of a plain object. Never throws, even for an object without a
 * prototype or an error whose `message` is not a string.
 */
export function messageOf(error: unknown): string {
  try {
    const text = textPropertyOf(error, 'message') ?? String(error)
    return text === '[object Object]' ? contentOf(error) : text
  } catch {
    return 'a value that cannot be shown as text'
  }
}

function contentOf(value: unknown): string {
  const seen = new Set<unknown>()
  return JSON.stringify(value, (_, field: unknown) => {
    if (typeof field === 'bigint') return String(field)
    if (typeof field !== 'object' || field === null) return field
    if (seen.has(field) || seen.size >= maxShownObjects) return '…'
    seen.add(field)
    return field
  }).slice(0, maxContentLength)
}

/** Returns a property of a thrown value if it is a string. Never throws. */
export function textPropertyOf(
  error: unknown,
  key: 'name' | 'message' | 'stack',
): string | undefined {
  try {
    const value = (error as Readonly<Record<string, unknown>> | null | undefined)?.[key]
    return typeof value === 'string' ? value : undefined
  } catch {
    return undefined
  }
}
