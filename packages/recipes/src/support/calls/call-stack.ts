/**
 * Tells whether a function calls or awaits the running code. The async stack trace lists who awaits whom, up to a promise
 * that has a second reaction or is settled by a callback. So "yes" is certain, and "no" is not.
 */

let frameCount = 0

/** Gives a function a unique name, and returns that name. */
export function nameFrame(frame: (...args: never[]) => unknown): string {
  const value = `conclave_frame_${String((frameCount += 1))}`
  Object.defineProperty(frame, 'name', { value })
  return value
}

/** Returns true if a function of this name calls or awaits the caller, directly or through others. Takes some microseconds. */
export function isOnStack(frameName: string): boolean {
  return callSites().some((site) => site.getFunctionName() === frameName)
}

/**
 * Returns false if a stack trace cannot show who awaits the caller: the caller is an async function that was compiled to a
 * generator and has been resumed after an `await`, or the engine does not tell, as on Bun.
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

/** The methods of a generator are built in, and so have no file. For ES5, compilers replace generators with plain objects. */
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
  // To format the frames would take longer than to find them.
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
