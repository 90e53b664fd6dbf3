/**
 * Adds the caller's frames to the stack trace of a failed call. The error is created when a reply arrives or a timer
 * fires, so its own stack has only Conclave's frames.
 */
import { CoordinationError } from '@conclave/core/internal'

/** Settles like `call`. A `CoordinationError` also gets the frames of the functions that await the result. */
export function withCaller<T>(call: Promise<T>): Promise<T> {
  return call.catch(addCaller)
}

/** V8 finds the awaiting functions through the promise, so nothing has to be captured for a call that succeeds. */
function addCaller(error: unknown): never {
  if (isOurs(error) && typeof error.stack === 'string') {
    const { stack } = error
    const here: { stack?: unknown } = {}
    Error.captureStackTrace(here, addCaller)
    // Skip duplicate frames: an error can pass through several calls, or reject several.
    const frames = String(here.stack)
      .split('\n')
      .filter((line) => /^\s+at /.test(line) && !line.includes('(node:') && !stack.includes(line))
    Reflect.set(error, 'stack', [stack, ...frames].join('\n'))
  }
  throw error
}

function isOurs(error: unknown): error is CoordinationError {
  try {
    return error instanceof CoordinationError
  } catch {
    // Application code can throw anything, even a revoked proxy, on which `instanceof` throws.
    return false
  }
}
