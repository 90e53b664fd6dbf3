/**
 * Inspects the async stack trace to detect whether a given function is calling or awaiting the current code. The trace
 * ends at any promise that has two handlers or is settled by a callback, so there are false negatives, but no false
 * positives.
 */

let frameCount = 0

/** Gives a function a unique name, and returns that name. */
export function nameFrame(frame: (...args: never[]) => unknown): string {
  const value = `conclave_frame_${String((frameCount += 1))}`
  Object.defineProperty(frame, 'name', { value })
  return value
}

/**
 * Returns true if a function of this name calls or awaits the caller, directly or through others. Takes some
 * microseconds.
 */
export function isOnStack(frameName: string): boolean {
  return callSites().some((site) => site.getFunctionName() === frameName)
}

/**
 * Returns false if the stack trace cannot show who awaits the caller. That happens in an async function that was
 * transpiled to a generator and has resumed after an `await`, and on engines that hide such frames, such as Bun.
 */
export function isTraceable(): boolean {
  if (showsGenerators().next().value !== true) return false
  // Up to its first `await`, a compiled function runs inside `new Promise`, and its caller is still on the stack.
  const outermost = callSites().findLast((site) => site.isConstructor() || resumesGenerator(site))
  return outermost?.isConstructor() ?? true
}

function* showsGenerators(): Generator<boolean, undefined> {
  yield callSites().some(resumesGenerator)
}

/**
 * Detects the frame of a generator's `next` or `throw`: a built-in without a file name, or a method of the plain object
 * that an ES5 transpiler substitutes.
 */
function resumesGenerator(site: NodeJS.CallSite): boolean {
  const name = site.getMethodName() ?? site.getFunctionName()
  return (
    (name === 'next' || name === 'throw') &&
    (!site.getFileName() || site.getTypeName() === 'Object')
  )
}

function callSites(): readonly NodeJS.CallSite[] {
  const { stackTraceLimit } = Error
  const prepare: unknown = Reflect.get(Error, 'prepareStackTrace')
  // Return the raw call sites: formatting them costs more than capturing them.
  Reflect.set(Error, 'prepareStackTrace', (_: unknown, sites: unknown) => sites)
  Reflect.set(Error, 'stackTraceLimit', Infinity)
  try {
    const here: { stack?: unknown } = {}
    Error.captureStackTrace(here)
    return Array.isArray(here.stack) ? (here.stack as NodeJS.CallSite[]) : []
  } finally {
    Reflect.set(Error, 'prepareStackTrace', prepare)
    Reflect.set(Error, 'stackTraceLimit', stackTraceLimit)
  }
}
