/**
 * Percent-encodes the names of locks, jobs and members as path segments, so that `invoice/7` is a single znode and
 * stays readable.
 */
import { CoordinationError } from '@conclave/core'
import { show, showType } from '@conclave/core/internal'

/** Far beyond the default of `limits.maxPathLength`. It bounds the work of encoding a name that is a mistake. */
const maxNameLength = 65_536

/**
 * The characters to escape: `%`, `/`, and those that ZooKeeper forbids (control characters, surrogates, private use).
 */

const encoded =
  /[%/\u0000-\u001f\u007f-\u009f\ue000-\uf8ff\ufff0-\uffff]|[\ud800-\udbff][\udc00-\udfff]/g

/**
 * Returns the path segment for a name: `invoice/7` becomes `invoice%2F7`. Distinct names give distinct segments. Throws
 * `BAD_ARGUMENT` unless the name is a non-empty, well-formed string. `what` describes the named thing in that error.
 */
export function encodeName(name: string, what: string): string {
  if (typeof name === 'string' && name.length > maxNameLength) {
    const message = `the name of ${what} is ${show(name)}, with ${String(name.length)} characters, and the limit is ${String(maxNameLength)}: use its hash`
    throw new CoordinationError('BAD_ARGUMENT', message)
  }
  if (typeof name !== 'string' || name.length === 0 || !name.isWellFormed()) {
    const given = typeof name === 'string' ? show(name) : showType(name)
    const message = `the name of ${what} is ${given}: expected a string with at least one character, in valid Unicode`
    throw new CoordinationError('BAD_ARGUMENT', message)
  }
  // ZooKeeper rejects `.` and `..` as relative paths.
  if (name === '.' || name === '..') return name.replaceAll('.', '%2E')
  return name.replace(encoded, encodeURIComponent)
}

/** Reverses `encodeName`. Returns a malformed segment unchanged. */
export function decodeName(element: string): string {
  try {
    return decodeURIComponent(element)
  } catch {
    return element
  }
}
