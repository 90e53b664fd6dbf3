/** Packs errors for another thread. Without this, `postMessage` would drop their class and fields. */
import { CoordinationError, isError, type ErrorCode, type Outcome } from '@conclave/core/internal'

export interface PackedError {
  /** `undefined` if the error is not a `CoordinationError`. */
  readonly code: ErrorCode | undefined
  readonly name: string
  readonly message: string
  readonly stack: string | undefined
  readonly outcome?: Outcome
  readonly path?: string | undefined
  readonly cause?: unknown
  /** The fields of a system error, such as `code`, `errno` and `syscall`. */
  readonly fields?: Readonly<Record<string, unknown>>
}

const maxCauses = 8

/** Turns an error and its causes into an object that can be cloned. */
export function packError(error: unknown, depth = 0): PackedError {
  if (!isError(error)) {
    return { code: undefined, name: 'Error', message: String(error), stack: undefined }
  }
  const { name, message, stack, cause } = error
  const packedCause =
    cause === undefined || depth === maxCauses
      ? {}
      : { cause: isError(cause) ? packError(cause, depth + 1) : clonable(cause) }
  if (error instanceof CoordinationError) {
    const { code, outcome, path } = error
    return { code, name, message, stack, outcome, path, ...packedCause }
  }
  const fields = Object.fromEntries(
    Object.entries(error).filter(([, value]) => /^(string|number|boolean)$/.test(typeof value)),
  )
  return { code: undefined, name, message, stack, fields, ...packedCause }
}

/** Returns the original error. Its stack is from the thread that threw it. */
export function unpackError(packed: PackedError): Error {
  const { code, name, message, stack, outcome, path, fields } = packed
  const cause = isPackedError(packed.cause) ? unpackError(packed.cause) : packed.cause
  const error =
    code === undefined
      ? Object.assign(new Error(message, cause === undefined ? {} : { cause }), fields)
      : new CoordinationError(code, message, {
          cause,
          ...(outcome === undefined ? {} : { outcome }),
          ...(path === undefined ? {} : { path }),
        })
  if (error.name !== name) Object.defineProperty(error, 'name', { value: name })
  if (stack !== undefined) error.stack = stack
  return error
}

/** Like `unpackError`, but always returns a `CoordinationError`. */
export function unpackOwnError(packed: PackedError): CoordinationError {
  return ownError(unpackError(packed))
}

/** Returns a `CoordinationError` unchanged. Wraps any other error in `PEER_FAILED`. */
export function ownError(error: Error): CoordinationError {
  if (error instanceof CoordinationError) return error
  return new CoordinationError('PEER_FAILED', error.message, { outcome: 'unknown', cause: error })
}

/** Returns true if `packError` made this value. */
export function isPackedError(value: unknown): value is PackedError {
  return typeof value === 'object' && value !== null && 'stack' in value && 'message' in value
}

function clonable(value: unknown): unknown {
  try {
    return structuredClone(value)
  } catch {
    return String(value)
  }
}
