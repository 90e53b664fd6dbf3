/**
 * Kinds of values, whichever realm they come from. Jest runs each test file in a realm of its own, where
 * the errors and buffers of Node's modules are no instances of the global `Error` and `Uint8Array`.
 */

function tagOf(value: unknown): string {
  return Object.prototype.toString.call(value)
}

/** True of errors, those of the platform's DOM classes too. */
export function isError(value: unknown): value is Error {
  return value instanceof Error || /^\[object (Error|DOMException)\]$/.test(tagOf(value))
}

/** True of a `Uint8Array`, which a `Buffer` is too. */
export function isBytes(value: unknown): value is Uint8Array {
  return (
    value instanceof Uint8Array ||
    (ArrayBuffer.isView(value) && tagOf(value) === '[object Uint8Array]')
  )
}

/**
 * Returns the message of an error, or as text what was thrown in place of one. Never throws: an application can throw
 * anything, such as an object without a prototype, or an error whose `message` is no string.
 */
export function messageOf(error: unknown): string {
  try {
    return textPropertyOf(error, 'message') ?? String(error)
  } catch {
    return 'a value that cannot be shown as text'
  }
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
