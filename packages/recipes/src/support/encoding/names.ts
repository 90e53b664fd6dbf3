/**
 * Names of locks, jobs and members as elements of a path. All recipes use this encoding, so that `invoice/7` is
 * one znode, and people who list the tree can still read it.
 */
import { CoordinationError } from '@conclave/core'

/**
 * What must not be in an element of a path, as in ZooKeeper: control characters, surrogates, private use. Also `%`,
 * which begins an encoded character.
 */

const encoded =
  /[%/\u0000-\u001f\u007f-\u009f\ue000-\uf8ff\ufff0-\uffff]|[\ud800-\udbff][\udc00-\udfff]/g

/**
 * Returns the element of a path for a name: `invoice/7` becomes `invoice%2F7`. Different names have different
 * elements. Throws `BAD_ARGUMENT` unless the name is a string with at least one character, and valid Unicode.
 * `what` says in the error what has this name.
 */
export function encodeName(name: string, what: string): string {
  if (typeof name !== 'string' || name.length === 0 || !isWellFormed(name)) {
    const given = typeof name === 'string' ? JSON.stringify(name) : typeof name
    const message = `the name of ${what} is ${given}: expected a string with at least one character, in valid Unicode`
    throw new CoordinationError('BAD_ARGUMENT', message)
  }
  // Elements of dots only are relative paths elsewhere, and ZooKeeper refuses them.
  if (name === '.' || name === '..') return name.replaceAll('.', '%2E')
  return name.replace(encoded, encodeURIComponent)
}

/** Returns the name for an element that `encodeName` has made. Returns other elements as they are. */
export function decodeName(element: string): string {
  try {
    return decodeURIComponent(element)
  } catch {
    return element
  }
}

function isWellFormed(name: string): boolean {
  try {
    encodeURIComponent(name)
    return true
  } catch {
    return false
  }
}
