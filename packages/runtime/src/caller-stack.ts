/**
 * Adds the caller's frames to the stack trace of a failed call. The error is created when a reply arrives or a timer
 * fires, so its own stack has only Conclave's frames.
 */
import { CoordinationError } from '@conclave/core/internal'
import { beginCall } from './process-hold.ts'

/**
 * Settles like `call`, and counts it as pending until then. A `CoordinationError` also gets the frames of the functions
 * that await the result.
 */
export function withCaller<T>(call: Promise<T>): Promise<T> {
  const endCall = beginCall()
  const onRejected = (error: unknown): never => {
    endCall()
    addCaller(error, onRejected)
    throw error
  }
  return call.then((result) => {
    endCall()
    return result
  }, onRejected)
}

/** V8 finds the awaiting functions through the promise, so nothing has to be captured for a call that succeeds. */
function addCaller(error: unknown, handler: (error: unknown) => never): void {
  if (isOurs(error) && typeof error.stack === 'string') {
    const { stack } = error
    const here: { stack?: unknown } = {}
    Error.captureStackTrace(here, handler)
    // Skip duplicate frames: an error can pass through several calls, or reject several.
    const frames = String(here.stack)
      .split('\n')
      .filter((line) => /^\s+at /.test(line) && !line.includes('(node:') && !stack.includes(line))
    Reflect.set(error, 'stack', [stack, ...frames].join('\n'))
  }
}

function isOurs(error: unknown): error is CoordinationError {
  try {
    return error instanceof CoordinationError
  } catch {
    // Application code can throw anything, even a revoked proxy, on which `instanceof` throws.
    return false
  }
}
