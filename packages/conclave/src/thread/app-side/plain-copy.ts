/**
 * Copies options for another thread. `postMessage` refuses proxies and functions, and drops inherited fields.
 * A peer in the application's thread can read such options, so a peer in a worker must accept them too.
 */
import { isBytes } from '@conclave/core/internal'

/**
 * The nesting limit. Valid options have fewer levels; the deepest are the passwords of a SASL user. Deeper or circular
 * values become text, which the other thread refuses.
 */
const maxDepth = 5

/** Copies options, except for `signal`, which stays in this thread. */
export function plainOptions<Options extends object>(options: Options): Omit<Options, 'signal'> {
  return copyOfFields(options, ['signal'], 0) as Omit<Options, 'signal'>
}

/** Copies any value. Functions and symbols, which are never valid, become text for the error message. */
export function plainCopy(value: unknown, depth = 0): unknown {
  if (typeof value === 'function' || typeof value === 'symbol') return String(value)
  if (typeof value !== 'object' || value === null) return value
  if (isBytes(value)) return Uint8Array.from(value)
  if (depth === maxDepth) return Object.prototype.toString.call(value)
  if (Array.isArray(value)) return value.map((one: unknown) => plainCopy(one, depth + 1))
  return copyOfFields(value, [], depth)
}

function copyOfFields(value: object, without: readonly string[], depth: number): object {
  const fields = value as Readonly<Record<string, unknown>>
  const keys = [...readableKeys(value)].filter((key) => !without.includes(key))
  return Object.fromEntries(keys.map((key) => [key, plainCopy(fields[key], depth + 1)]))
}

/** Returns the keys of an object, including inherited ones and the getters of its class. */
function readableKeys(value: object): ReadonlySet<string> {
  const keys = new Set<string>()
  for (const key in value) keys.add(key)
  let from = value
  for (;;) {
    const next = Object.getPrototypeOf(from) as object | null
    // Stop at `Object.prototype`, even if it is the one of another realm.
    if (next === null) return keys
    for (const [key, property] of Object.entries(Object.getOwnPropertyDescriptors(from))) {
      if (property.get !== undefined) keys.add(key)
    }
    from = next
  }
}
