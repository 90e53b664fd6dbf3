/**
 * Tells whether a function calls or awaits the running code. The async stack trace lists who awaits whom, up to a promise
 * that has a second reaction or is settled by a callback. So "yes" is certain, and "no" is not.
 */

let frameCount = 0

/** Gives a function a name that no other one has, and returns it. */
export function nameFrame(frame: (...args: never[]) => unknown): string {
  const value = `conclave_frame_${String((frameCount += 1))}`
  Object.defineProperty(frame, 'name', { value })
  return value
}

/** Returns true if a function of this name calls or awaits the caller, directly or through others. Takes some microseconds. */
export function isOnStack(frameName: string): boolean {
  const { stackTraceLimit } = Error
  const prepare: unknown = Reflect.get(Error, 'prepareStackTrace')
  const hasFrame = (_: unknown, frames: readonly { getFunctionName(): unknown }[]): boolean =>
    frames.some((frame) => frame.getFunctionName() === frameName)
  // To format the frames would take longer than to find them.
  Reflect.set(Error, 'prepareStackTrace', hasFrame)
  Reflect.set(Error, 'stackTraceLimit', Infinity)
  try {
    const here: { stack?: unknown } = {}
    Error.captureStackTrace(here)
    return here.stack === true
  } finally {
    Reflect.set(Error, 'prepareStackTrace', prepare)
    Reflect.set(Error, 'stackTraceLimit', stackTraceLimit)
  }
}
