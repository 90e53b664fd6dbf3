/** Serializes small application values as JSON, with a size limit. */
import { Buffer } from 'node:buffer'
import { CoordinationError } from '@conclave/core'
import { messageOf, show } from '@conclave/core/internal'

/**
 * Returns the value as JSON. Throws `BAD_ARGUMENT` if it is not serializable, or exceeds `maxBytes`. `what` names it in
 * the error.
 */
export function jsonText(value: unknown, what: string, maxBytes: number): string {
  let text: string | undefined
  try {
    text = JSON.stringify(value, refuseNonFinite)
  } catch (error) {
    const message = `${what} is ${show(value)}, which is no JSON (${messageOf(error)}): pass plain data, and a bigint as a string`
    throw new CoordinationError('BAD_ARGUMENT', message, { cause: error })
  }
  if (typeof text !== 'string') {
    const message = `${what} is ${show(value)}: expected a value that JSON can hold`
    throw new CoordinationError('BAD_ARGUMENT', message)
  }
  const bytes = Buffer.byteLength(text)
  if (bytes <= maxBytes) return text
  const message = `${what} has ${String(bytes)} bytes as JSON, more than ${String(maxBytes)}: store it elsewhere, and pass a reference`
  throw new CoordinationError('BAD_ARGUMENT', message)
}

/** JSON would turn `NaN` into `null`, and the next reader would not notice. */
function refuseNonFinite(_key: string, value: unknown): unknown {
  if (typeof value !== 'number' || Number.isFinite(value)) return value
  throw new Error(`it contains ${String(value)}`)
}
