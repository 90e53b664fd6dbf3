/** The lines about recipes, which can be chosen by name. */
import type { Turn } from '../load/requests.ts'
import type { Unit } from '../report/rows.ts'
import type { Call } from './callers.ts'
import type { Shape } from './rivals.ts'

/** One row of a line, from the turns of all processes. */
interface Figure {
  readonly suffix: string
  readonly unit: Unit
  readonly of: (turns: readonly Turn[]) => number
}

export interface RecipeLine extends Shape {
  readonly name: string
  readonly title: string
  readonly figures: readonly Figure[]
}

const rate: Figure = {
  suffix: '',
  unit: '/s',
  of: (turns) => turns.reduce((sum, { perSecond }) => sum + perSecond, 0),
}
const p50: Figure = { suffix: ', p50', unit: 'ms', of: ([turn]) => turn?.p50Ms ?? NaN }
/** Of the process that fares worst. It shows whether contenders are served fairly. */
const p99: Figure = {
  suffix: ', p99',
  unit: 'ms',
  of: (turns) => Math.max(...turns.map(({ p99Ms }) => p99Ms)),
}

function line(
  name: string,
  title: string,
  operation: Call,
  [processes, callers, perSecond]: readonly [Shape['processes'], number, number?],
  figures = [rate],
): RecipeLine {
  return { name, title, operation, processes, callers, perSecond, figures }
}

const one = [1, 1] as const
const fiftyASecond = [1, 1, 50] as const
const hundredASecond = [1, 1, 100] as const
const many = [3, 32] as const

/** Lines of a group use the same code, so they share a warm-up: that of their first line. */
export const recipeGroups: readonly (readonly RecipeLine[])[] = [
  [
    line('lock', 'lock, new names', 'lock-new', many),
    line('lock-1', 'lock, new names', 'lock-new', one),
    line('lock-paced', 'lock, 50 calls a second', 'lock-paced', fiftyASecond, [p50, p99]),
    line('lock-signal', 'lock that reads its signal', 'lock-signal', many),
    line('lock-work', 'lock for 5 ms', 'lock-work', [3, 256]),
    line('lock-work-signal', 'lock for 5 ms that reads its signal', 'lock-work-signal', [3, 256]),
    line('lock-mixed', 'lock, a tenth contended', 'lock-mixed', many),
    line('lock-reused', 'lock, reused names', 'lock-reused', many),
    line('lock-contended', 'lock, one name', 'lock-contended', many, [rate, p99]),
    line('lock-scattered', 'lock, one name, with pauses', 'lock-scattered', many),
    line('lock-alternating', 'lock, one name', 'lock-contended', [3, 1]),
    line('try-lock', 'tryLock, new names', 'try-lock', many),
    line('try-refused', 'tryLock, refused', 'try-refused', many),
    line('once', 'once, new keys', 'once', many),
    line('once-done', 'once, finished', 'once-done', many),
    line('app-set', 'set 100 B', 'set', many, [rate, p99]),
    line('counter', 'counter by name', 'counter', many, [rate, p99]),
    line('value-update', 'update of one value', 'value-update', many, [rate, p99]),
    line('value-update-64', 'update of one value', 'value-update', [1, 64]),
    line('value', 'changed value is seen', 'announce', one, [p50, p99]),
  ],
  [
    line('large-get', 'get 500 kB', 'get-large', [3, 16]),
    line('large-mixed', 'set, and get 500 kB', 'set-get-large', [3, 16]),
  ],
  [
    line('topic', 'topic, 100 B', 'publish', [3, 500]),
    line('topic-32', 'topic, 100 B', 'publish', many),
    line('topic-1', 'message is received', 'publish-time', one, [p50, p99]),
  ],
  [
    line('map-set', 'map, set 100 B', 'map-set', many),
    line('map-set-128', 'map, set 100 B', 'map-set', [3, 128]),
    line('map-set-1', 'map, set 100 B', 'map-set', one, [p50]),
    line('map-increment', 'map, increment of one key', 'map-increment', many),
    line('map-get', 'map, get 100 B', 'map-get', many),
    line('keyv-set', 'Keyv, set 100 B', 'keyv-set', many),
    line('keyv-get', 'Keyv, get 100 B', 'keyv-get', many, [rate, p50]),
    line('keyv-local', 'Keyv, local get 100 B', 'keyv-get-local', many, [rate, p50]),
    line('limiter', 'limiter, allowed', 'limit-allowed', many, [rate, p50]),
    line('limiter-refused', 'limiter, refused', 'limit-refused', many),
  ],
  [
    line('limiter-local', 'limiter with exact: false, 10,000 keys', 'limit-keys', many, [
      rate,
      p50,
    ]),
  ],
  [
    line('route-limited', 'Fastify route with a limit', 'route-limited', many, [rate, p50]),
    line('route-plain', 'Fastify route without a limit', 'route-plain', many, [rate, p50]),
  ],
  [
    line('session-get', 'session, read', 'session-get', many),
    line(
      'get-paced',
      'znode, 100 linearizable reads a second',
      'get-linearizable',
      hundredASecond,
      [p50, p99],
    ),
    line('session-get-paced', 'session, 100 reads a second', 'session-get', hundredASecond, [
      p50,
      p99,
    ]),
  ],
  [
    line('session-local', 'session, local read', 'session-get-local', many),
    line(
      'session-local-paced',
      'session, 100 local reads a second',
      'session-get-local',
      hundredASecond,
      [p50, p99],
    ),
  ],
  [
    line('route-session', 'Fastify route with a limit and a session', 'route-session', many, [
      rate,
      p50,
    ]),
    line(
      'route-session-paced',
      'that route, 100 requests a second',
      'route-session',
      hundredASecond,
      [p50, p99],
    ),
    line(
      'route-rolling',
      'Fastify route with a limit and a rolling session',
      'route-rolling',
      many,
      [rate, p50],
    ),
    line(
      'route-rolling-paced',
      'the rolling route, 100 requests a second',
      'route-rolling',
      hundredASecond,
      [p50, p99],
    ),
  ],
  [line('cache-get', 'cache, get 50 KB', 'cache-get', many)],
  // Last, because its keys stay in memory.
  [
    line('map-get-many', 'map, get among 100,000 keys', 'map-get-many', many),
    line('map-keys', 'map, list 100,000 keys', 'map-keys', one, [p50]),
  ],
]

/** The first locks of processes that have just started: one round, without a warm-up. */
export const coldLine = line('lock-cold', 'lock, cold start', 'lock-new', many)

export const recipeLines: readonly RecipeLine[] = [coldLine, ...recipeGroups.flat()]
