/**
 * Checks for all options. Their errors have one form: the name of the option, the given value, and what to
 * give instead. A value that can be a secret is left out.
 */
import { CoordinationError, show, showType } from '@conclave/core/internal'
import { editDistance } from './edit-distance.ts'

export type Bag = Readonly<Record<string, unknown>>

/** Returns a `BAD_OPTION` error. `advice` says what to give instead. */
export function badOption(key: string, value: unknown, advice: string): CoordinationError {
  return new CoordinationError('BAD_OPTION', `option ${key} is ${show(value)}: ${advice}`)
}

/** Returns a `BAD_OPTION` error that shows only the type of the value, which can be a secret. */
export function badSecretOption(key: string, value: unknown, advice: string): CoordinationError {
  return new CoordinationError('BAD_OPTION', `option ${key} is ${showType(value)}: ${advice}`)
}

/** Returns true for an object that can hold options. */
export function isRecord(value: unknown): value is Bag {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

/** Returns the value if it is an object, or throws `BAD_OPTION`. `where` names it in the error. */
export function requireBag(value: unknown, where: string): Bag {
  if (isRecord(value)) return value
  throw new CoordinationError('BAD_OPTION', `${where} is ${showType(value)}: expected an object`)
}

/** The fields of every kind of owner: a lock, several locks, a leadership, a partition, a run and a queue's job. */
const ownerKeys = [
  ...['token', 'proof', 'release', 'owner', 'publish', 'partition', 'checkpoint', 'commit'],
  ...['plannedAt', 'attempt', 'isManual', 'key', 'group', 'data', 'delete'],
  ...['id', 'progress', 'update', 'fatal', 'later', 'step', 'sleep', 'waitFor'],
  ...['run', 'runAll', 'restart'],
]

/** Returns true for what a recipe passes to its callback, or a copy of that. */
export function isOwner(options: object): boolean {
  if (!('signal' in options)) return false
  if ('proof' in options && 'token' in options) return true
  return 'owner' in options && typeof options.owner === 'function'
}

/**
 * Throws `BAD_OPTION` for unknown keys, so that no option is ignored. Whatever takes a `signal` also takes an owner, whose
 * fields are no options. A key that was added to an owner, as in `{ ...run, durable: true }`, must be known. A key whose
 * value is `undefined` counts only with `isStrict`.
 */
export function refuseUnknownKeys(
  bag: Bag,
  known: readonly string[],
  prefix = '',
  options?: { readonly isStrict: boolean },
): void {
  for (const key in bag) {
    if (known.includes(key) || (bag[key] === undefined && options?.isStrict !== true)) continue
    if (ownerKeys.includes(key) && known.includes('signal') && isOwner(bag)) continue
    const advice = `there is no such option, ${remedyFor(key, known, prefix)}`
    throw badSecretOption(`${prefix}${key}`, bag[key], advice)
  }
}

/** Limiters and queues have different names for the length of a window. */
const synonyms = new Map([
  ['windowMs', 'perMs'],
  ['perMs', 'windowMs'],
])

function remedyFor(key: string, known: readonly string[], prefix: string): string {
  if (key === 'durable') return 'wrap the call in app.durable(() => …), or await session.saved()'
  const near = nearest(synonyms.get(key) ?? key, known)
  if (near !== undefined) return `did you mean ${prefix}${near}?`
  // A name as short as `ttl` is near to nothing.
  const remedy = known.includes(`${key}Ms`) ? `write ${prefix}${key}Ms, in ms` : 'leave it out'
  return known.length === 0 ? remedy : `${remedy}; known are ${known.join(', ')}`
}

/**
 * Checks the options of a long-lived object, such as a job. Throws `BAD_OPTION` unless they are `undefined`, or an
 * object with only known keys. `where` names the object in the error.
 */
export function checkOptions(options: unknown, known: readonly string[], where: string): void {
  if (options === undefined) return
  if (isRecord(options)) return refuseUnknownKeys(options, known)
  const message = `the options of ${where} are ${showType(options)}: expected an object`
  throw new CoordinationError('BAD_OPTION', message)
}

/** The options of every call. */
export const callKeys: readonly string[] = ['signal', 'timeoutMs']
/** The options of every read. */
export const readKeys: readonly string[] = ['read', ...callKeys]
const noOptions: Bag = {}

/** Checks the options of a call, and returns them. Throws `BAD_OPTION`. */
export function checkCallOptions(options: unknown, known = callKeys): Bag {
  if (options === undefined) return noOptions
  const bag = requireBag(options, 'the last argument')
  const kind = bag.constructor === Object ? 'Object' : classOf(bag)
  // A controller has nothing but the option `signal`, and its method.
  if (kind === 'AbortController') return bag
  // A regular expression or a `Date` has no keys, and would pass for empty options.
  if (kind !== 'Object') {
    const message = `the last argument is an object of the class ${kind}: expected options; known are ${known.join(', ')}`
    throw new CoordinationError('BAD_OPTION', message)
  }
  refuseUnknownKeys(bag, known)
  checkCall(bag)
  return bag
}

/** Returns the name of an object's built-in class, such as `Date`, in any realm. For other classes it is `Object`. */
export function classOf(value: object): string {
  return Object.prototype.toString.call(value).slice('[object '.length, -1)
}

/** Returns the value if it is an integer within the bounds, or throws `BAD_OPTION`. */
export function integerOption(
  value: unknown,
  key: string,
  bounds: { readonly min: number; readonly max: number; readonly what: string },
): number {
  const { min, max, what } = bounds
  if (Number.isInteger(value) && (value as number) >= min && (value as number) <= max) {
    return value as number
  }
  throw badOption(key, value, `expected ${what}, an integer from ${String(min)} to ${String(max)}`)
}

/** Returns a duration in whole ms, rounded up, or throws `BAD_OPTION`. The default maximum is the limit of `setTimeout`. */
export function durationOption(
  value: unknown,
  key: string,
  min = 0,
  max = 2 ** 31 - 1,
  what = 'a time in ms',
): number {
  const ms = typeof value === 'number' && value >= 0 ? wholeMs(value) : NaN
  if (ms >= min && ms <= max) return ms
  throw badOption(key, value, `expected ${what}, from ${String(min)} to ${String(max)}`)
}

/** Rounds a computed time up, so that a key lives and a window lasts at least that long. 1.1 × 3,600,000 stays 3,960,000. */
export function wholeMs(ms: number): number {
  return Number.isInteger(ms) ? ms : Math.ceil(Number(ms.toPrecision(15)))
}

/** Returns one of the words, or `undefined` if the option is missing. */
export function wordOption<W extends string>(value: string, key: string, words: readonly W[]): W
export function wordOption<W extends string>(
  value: unknown,
  key: string,
  words: readonly W[],
): W | undefined
export function wordOption<W extends string>(
  value: unknown,
  key: string,
  words: readonly W[],
): W | undefined {
  if (value === undefined) return undefined
  const word = words.find((one) => one === value)
  if (word !== undefined) return word
  throw badOption(key, value, `expected ${words.map((one) => `'${one}'`).join(' or ')}`)
}

/** Returns a boolean: false if the option is missing. */
export function flagOption(value: unknown, key: string): boolean {
  if (value === undefined) return false
  if (typeof value === 'boolean') return value
  throw badOption(key, value, 'expected true or false')
}

/** Uses duck typing, because jsdom has its own `AbortSignal` class. */
export function isSignal(value: unknown): value is AbortSignal {
  const signal = value as Partial<AbortSignal> | null
  return typeof signal?.aborted === 'boolean' && typeof signal.addEventListener === 'function'
}

/** Checks `signal` and `timeoutMs`, which all calls accept. */
export function checkCall(call: object | undefined): void {
  const { signal, timeoutMs } = (call ?? {}) as { signal?: unknown; timeoutMs?: unknown }
  if (signal !== undefined && !isSignal(signal)) {
    throw badOption('signal', signal, 'expected an AbortSignal')
  }
  if (timeoutMs === undefined) return
  if (typeof timeoutMs !== 'number' || !(timeoutMs > 0)) {
    throw badOption(
      'timeoutMs',
      timeoutMs,
      'expected a number of ms above 0, or leave it out to wait',
    )
  }
}

/** Returns the known key that a misspelt one probably means, if there is one. */
function nearest(key: string, known: readonly string[]): string | undefined {
  const wanted = key.toLowerCase()
  let best: string | undefined
  // A third of the letters may be wrong, or at least two. Beyond that, it is another word.
  let bestDistance = Math.max(key.length < 4 ? 1 : 2, Math.floor(key.length / 3)) + 1
  for (const candidate of known) {
    const name = candidate.toLowerCase()
    // A missing or extra part counts as one mistake: `timeout` for `timeoutMs`.
    const isPart = wanted.length > 3 && (name.includes(wanted) || wanted.includes(name))
    const distance = isPart ? 1 : editDistance(wanted, name)
    if (distance < bestDistance) {
      best = candidate
      bestDistance = distance
    }
  }
  return best
}

const maxPort = 65_535

/** Checks a host name or an IP address. Returns it without the brackets that IPv6 addresses can have. */
export function hostOption(value: unknown, key: string): string {
  const [, bracketed, plain] =
    (typeof value === 'string' && /^(?:\[([\w.:%-]*:[\w.:%-]*)\]|([\w.:%-]+))$/.exec(value)) || []
  const host = bracketed ?? plain
  if (host !== undefined) return host
  throw badOption(
    key,
    value,
    "expected a host name or an IP address, like '10.0.0.1', without a port",
  )
}

/** Checks a port. With `min` 0, port 0 is valid too: the system then picks a free port. */
export function portOption(value: unknown, key: string, min: 0 | 1 = 1): number {
  const what = min === 0 ? 'a TCP port, 0 for a free one' : 'a TCP port'
  return integerOption(value, key, { min, max: maxPort, what })
}
