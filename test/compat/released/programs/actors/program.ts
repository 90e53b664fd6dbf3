/**
 * Random programs over the recipes, as plain data. A few actors work in one process, and one event disturbs them.
 *
 * Steps fall near whole seconds and events between them, so that a few ms of latency rarely decide an outcome.
 */
import { Random } from '@conclave/sim'

const locks = ['lock', 'tryLock', 'acquire', 'readLock', 'semaphore', 'lockAll'] as const
export const jobs = ['schedule', 'schedules'] as const
export const tasks = [...jobs, 'lead', 'partitions'] as const
const writes = ['add', 'set', 'publish', 'update', 'take'] as const
const actions = [
  'nothing',
  'checkSignal',
  'awaitSignal',
  'throw',
  'innerLock',
  'innerOnce',
  'innerTask',
  'readSharedSubscription',
  'readOwnSubscription',
  'subscribeBriefly',
  'loadCache',
  'awaitEnd',
  'endFromTimer',
] as const
const outages = ['cut', 'crash', 'expire', 'closePeer'] as const

/** A `request` owns nothing. */
export type Recipe = (typeof locks | typeof tasks)[number] | 'once' | 'request'
export type Action = (typeof actions | typeof writes)[number]

export interface Actor {
  readonly recipe: Recipe
  /** The number of concurrent copies, each with its own name. */
  readonly count: number
  /** The callback sleeps before each action. */
  readonly steps: readonly { readonly afterMs: number; readonly action: Action }[]
  /** Whether the callback is a generator, as compilers emit for targets without async functions. */
  readonly isTranspiled: boolean
  /** How long another process owns the name first. */
  readonly contendedMs: number | undefined
  readonly timeoutMs: number | undefined
  readonly maxRunMs: number | undefined
}

/** A stop by a signal, with `closeOnSignals`. */
export interface Signal {
  /** Who gets the options of the close. A `listener` of the application passes them to its own `close()`. */
  readonly limitsOf: 'closeOnSignals' | 'listener'
  /** What a listener of the application does before it closes the app; `undefined` if there is none. */
  readonly listener: 'nothing' | 'lock' | undefined
  readonly ownsPeer: boolean
}

export interface Program {
  readonly actors: readonly Actor[]
  readonly event: 'close' | 'stop' | 'abort' | 'forceRelease' | (typeof outages)[number]
  readonly eventAtMs: number
  /** The options of `close()`, if the app closes at the event or right after it. */
  readonly close: { readonly graceMs: number; readonly timeoutMs: number } | undefined
  /** Set if a signal causes that close. */
  readonly signal: Signal | undefined
  readonly hasFakeTimers: boolean
  readonly attachesProperties: boolean
}

export function programOf(seed: number): Program {
  const random = new Random(seed, 'scenario')
  const pick = <const T>(...choices: readonly T[]): T => random.pick(choices)
  const some = <T>(make: () => T): T[] => Array.from({ length: pick(1, 1, 2, 3) }, make)
  const actors = some((): Actor => {
    const recipe = pick(
      pick(...locks),
      'lock',
      pick(...jobs),
      pick(...tasks),
      pick('once', 'request'),
    )
    const isCall = isOneOf(recipe, [...locks, 'once'])
    const action = (): Action =>
      pick(pick(...actions), pick(...actions), pick(...writes, 'checkSignal', 'checkSignal'))
    return {
      recipe,
      count: pick(1, 1, 3),
      steps: some(() => ({
        afterMs: pick(40, 40, 1_000, 2_000, pick(1_000, 16_000)),
        action: action(),
      })),
      isTranspiled: pick(false, true),
      contendedMs: isCall ? pick(undefined, undefined, pick(3_000, 25_000)) : undefined,
      timeoutMs: isCall ? pick(undefined, pick(1_250, 5_250)) : undefined,
      maxRunMs: pick(undefined, undefined, undefined, 1_750),
    }
  })
  const event = pick('close', 'close', pick('stop', 'abort'), 'forceRelease', pick(...outages))
  const signalOf = (listener: Signal['listener']): Signal => ({
    limitsOf:
      listener === 'nothing' ? pick('closeOnSignals', 'listener', 'listener') : 'closeOnSignals',
    listener,
    ownsPeer: pick(false, true, true),
  })
  const closes = event === 'close' || (isOneOf(event, outages) && pick(false, true))
  return {
    actors,
    event,
    eventAtMs: pick(20, 20, 500, 1_500),
    close: closes
      ? { graceMs: pick(0, 0, 1_000, 20_000), timeoutMs: pick(1_000, 10_000, 10_000) }
      : undefined,
    hasFakeTimers: random.chance(1 / 8),
    attachesProperties: random.chance(1 / 32),
    signal:
      event === 'close' && pick(false, true)
        ? signalOf(pick('nothing', 'lock', undefined))
        : undefined,
  }
}

export function isOneOf(word: string, words: readonly string[]): boolean {
  return words.includes(word)
}
