/**
 * Formats caller-supplied values for error messages, with secrets redacted. Messages end up in logs, and a misplaced
 * argument can contain a secret: the options of `open()` passed to `join()`, or a URL with a password.
 */
import { isBytes, tagOf } from './realms.ts'

const maxShownLength = 80
const maxDepth = 3
const hidden = '…'
const secretName = /secret|passw|passphrase|proof|token/i

/** Returns a value as it looks in code, shortened. Leaves out credentials in a string, and all strings in an object. */
export function show(value: unknown): string {
  const text = textOf(value, 0, false)
  return text.length <= maxShownLength ? text : `${text.slice(0, maxShownLength)}${hidden}`
}

/** Returns only the type of a value, for places where any value can be a secret. */
export function showType(value: unknown): string {
  if (value === undefined || value === null) return String(value)
  if (isBytes(value)) return `${String(value.length)} bytes`
  if (Array.isArray(value)) return 'an array'
  return typeof value === 'object' ? 'an object' : `a ${typeof value}`
}

function textOf(value: unknown, depth: number, isInObject: boolean): string {
  if (typeof value === 'string') return isInObject ? hidden : withoutCredentials(value)
  if (typeof value === 'function' || isBytes(value) || depth > maxDepth) return showType(value)
  if (typeof value !== 'object' || value === null) return String(value)
  if (Array.isArray(value)) {
    const items = value.slice(0, maxShownLength) as readonly unknown[]
    return `[${items.map((item) => textOf(item, depth + 1, isInObject)).join()}]`
  }
  // Built-in objects have no fields to show, and would look like `{}`.
  const className = tagOf(value).slice('[object '.length, -1)
  if (className.startsWith('Temporal.')) return `a ${className}`
  if (className === 'Date') {
    const text = (value as { readonly toJSON?: () => unknown }).toJSON?.()
    return typeof text === 'string' ? `the Date ${text}` : 'an invalid Date'
  }
  const keys = Object.keys(value)
  if (className !== 'Object' && keys.length === 0) return `an object of the class ${className}`
  const fields = keys.slice(0, maxShownLength).map((key) => {
    // A getter is not called: it could throw.
    const field: unknown = Object.getOwnPropertyDescriptor(value, key)?.value
    return `${JSON.stringify(key)}:${secretName.test(key) ? hidden : textOf(field, depth + 1, true)}`
  })
  return `{${fields.join()}}`
}

function withoutCredentials(text: string): string {
  if (text.includes('PRIVATE KEY-----')) return 'a private key'
  // Truncate first: the regular expressions take quadratic time.
  const shown = text
    .slice(0, 1_000)
    .replace(/[^\s/:]*:(?!\/\/).*@/s, `${hidden}@`)
    .replace(new RegExp(`((?:${secretName.source})\\w*"?\\s*[=:]).*`, 'is'), `$1${hidden}`)
  return JSON.stringify(shown)
}
