/** What every process with callers does, whichever system it calls: runs them for a time, and counts. */
import { setTimeout as sleep } from 'node:timers/promises'
import { Latencies } from '../../latencies.ts'
import type { Turn } from '../load/requests.ts'

/**
 * What one call does:
 * - `lock-new`, `lock-reused`, `lock-contended`: takes a lock and releases it. The name is new each time, the caller's
 *   own, or the same for all
 * - `lock-paced`: as `lock-new`, on the systems that can keep a pace
 * - `lock-signal`: as `lock-new`, but the function reads its abort signal
 * - `lock-work`, `lock-work-signal`: the same two with a function that takes 5 ms
 * - `lock-mixed`: as `lock-new`, but each tenth call takes one of 16 names that all callers use
 * - `lock-scattered`: as `lock-contended`, but the function takes a turn of the event loop, and the caller then pauses for up to 4 ms
 * - `try-lock`, `once`: with a new name each time
 * - `try-refused`, `once-done`: with a lock that is held, and a key that has run
 * - `counter`: adds to one counter, which it names each time
 * - `value-update`: adds 1 to one value, or row, that all callers use
 * - `set`: writes the caller's own key
 * - `get-linearizable`: reads an empty znode, with every write that was acknowledged before
 * - `get-large`, `set-get-large`: reads 500 kB; sends a `set` and that read together
 * - `announce`: writes the time into a shared value
 * - `publish`, `publish-time`: publishes 100 B or the time in a topic, to which all processes subscribe
 * - `flood`: publishes 50 KB in a direct channel, to which all processes subscribe
 * - `map-get`, `map-set`, `keyv-set`, `keyv-get`, `keyv-get-local`: with the caller's own key
 * - `map-increment`: adds to one key that all callers use
 * - `map-get-many`, `map-keys`: reads a random one of 100,000 keys; lists them
 * - `cache-get`: reads the caller's own cached page of 50 KB
 * - `limit-allowed`, `limit-refused`: asks a limiter, with the caller's own key or one that is used up
 * - `limit-keys`: asks a limit in front of every request, with 10,000 keys in turn
 * - `route-limited`, `route-plain`: requests a route of Fastify with that limit, and without one
 * - `route-session`, `route-rolling`: the limited route with a session, which is only read, or renewed too
 * - `session-get`, `session-get-local`: reads the caller's own session from the store
 */
export type Call =
  | 'lock-new'
  | 'lock-paced'
  | 'lock-signal'
  | 'lock-work'
  | 'lock-work-signal'
  | 'lock-mixed'
  | 'lock-reused'
  | 'lock-contended'
  | 'lock-scattered'
  | 'try-lock'
  | 'once'
  | 'counter'
  | 'value-update'
  | 'set'
  | 'get-linearizable'
  | 'get-large'
  | 'set-get-large'
  | 'announce'
  | 'try-refused'
  | 'once-done'
  | 'publish'
  | 'publish-time'
  | 'flood'
  | 'map-get'
  | 'map-get-many'
  | 'cache-get'
  | 'map-set'
  | 'map-increment'
  | 'map-keys'
  | 'keyv-set'
  | 'keyv-get'
  | 'keyv-get-local'
  | 'limit-allowed'
  | 'limit-refused'
  | 'limit-keys'
  | 'route-limited'
  | 'route-plain'
  | 'route-session'
  | 'route-rolling'
  | 'session-get'
  | 'session-get-local'

export type CallersRequest =
  /** Answers with a `Turn`. */
  | {
      readonly type: 'run'
      readonly operation: Call
      readonly outstanding: number
      readonly seconds: number
      /** A caller begins this many calls a second, also while its last one still runs. By default it waits for each. */
      readonly perSecond?: number | undefined
    }
  /** Answers with the percentiles of the time from `announce` or `publish-time` until it was seen here, since the last such request. */
  | { readonly type: 'seen' }

/** Makes one call with this name. It may give up after `endMs` of `performance.now()`, when nothing counts any more. */
export type Calls = Partial<Record<Call, (name: string, endMs: number) => Promise<unknown>>>

const withNewNames: readonly Call[] = [
  'lock-new',
  'lock-paced',
  'lock-signal',
  'lock-work',
  'lock-work-signal',
  'try-lock',
  'once',
]
const withOwnName: readonly Call[] = [
  'lock-reused',
  'set',
  'map-get',
  'map-set',
  'cache-get',
  'keyv-set',
  'keyv-get',
  'keyv-get-local',
  'limit-allowed',
  'session-get',
  'session-get-local',
]

/** The value of `cache-get`. */
export const page = 'x'.repeat(50_000)

let nameCount = 0
let delays = new Latencies()

/** The function of `lock-work`. CuratorCallers.java and lock.go wait as long. */
export function work(): Promise<void> {
  return new Promise((resolve) => void setTimeout(resolve, 5))
}

/** The pause of `lock-scattered`. */
export function pause(): Promise<void> {
  return new Promise((resolve) => void setTimeout(resolve, Math.random() * 4))
}

/** Returns the time in ms, on a clock that all processes of the machine share. */
export function machineMs(): number {
  return Number(process.hrtime.bigint()) / 1e6
}

/** Notes that an announced time has arrived. */
export function onSeen(announcedMs: number): void {
  delays.add(machineMs() - announcedMs)
}

export function answerCallers(request: CallersRequest, calls: Calls): unknown {
  if (request.type === 'run') return run(request, calls)
  const seen = delays.percentiles()
  delays = new Latencies()
  return seen
}

/** Returns the names of one caller. */
function namesOf(operation: Call, caller: number): () => string {
  const own = `own-${process.pid}-${caller}`
  if (withOwnName.includes(operation)) return () => own
  const newName = (): string => `invoice-${process.pid}-${(nameCount += 1)}`
  if (withNewNames.includes(operation)) return newName
  const oneOfFew = (): string => `room-${Math.floor(Math.random() * 16)}`
  if (operation === 'lock-mixed') return () => (Math.random() < 0.1 ? oneOfFew() : newName())
  return () => 'shared'
}

async function run(
  { operation, outstanding, seconds, perSecond = 0 }: CallersRequest & { readonly type: 'run' },
  calls: Calls,
): Promise<Turn> {
  const call = calls[operation]
  if (call === undefined) throw new Error(`this system has no ${operation}`)
  const latencies = new Latencies()
  const warmMs = performance.now() + seconds * 100
  const endMs = warmMs + seconds * 1_000
  let answers = 0
  let count = 0
  /** Returns the time of the answer. */
  const onAnswer = (begunMs: number): number => {
    const nowMs = performance.now()
    answers += 1
    if (nowMs >= warmMs && nowMs < endMs) count += 1
    // Also a call that outlasts the round: it may have starved.
    if (nowMs >= warmMs) latencies.add(nowMs - begunMs)
    return nowMs
  }
  const repeat = async (nextName: () => string): Promise<void> => {
    for (let nowMs = performance.now(); nowMs < endMs; nowMs = onAnswer(nowMs)) {
      await call(nextName(), endMs)
    }
  }
  const pace = async (nextName: () => string): Promise<void> => {
    const begun: Promise<number>[] = []
    for (let dueMs = performance.now(); dueMs < endMs; dueMs += 1_000 / perSecond) {
      await sleep(Math.max(dueMs - performance.now(), 0))
      const begunMs = performance.now()
      begun.push(call(nextName(), endMs).then(() => onAnswer(begunMs)))
    }
    await Promise.all(begun)
  }
  const runCaller = perSecond > 0 ? pace : repeat
  await Promise.all(
    Array.from({ length: outstanding }, (_, at) => runCaller(namesOf(operation, at))),
  )
  return { perSecond: count / seconds, ...latencies.percentiles(), errors: 0, answers }
}
