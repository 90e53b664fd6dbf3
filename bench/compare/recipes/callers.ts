/** What every process with callers does, whichever system it calls: runs them for a time, and counts. */
import { Latencies } from '../../latencies.ts'
import type { Turn } from '../load/requests.ts'

/**
 * What one call does:
 * - `lock-new`, `lock-reused`, `lock-contended`: takes a lock and releases it. The name is new each time, the caller's
 *   own, or the same for all
 * - `lock-signal`: as `lock-new`, but the function reads its abort signal
 * - `try-lock`, `once`: with a new name each time
 * - `counter`: adds to one counter, which it names each time
 * - `set`: writes the caller's own key
 * - `announce`: writes the time into a shared value
 */
export type Call =
  | 'lock-new'
  | 'lock-signal'
  | 'lock-reused'
  | 'lock-contended'
  | 'try-lock'
  | 'once'
  | 'counter'
  | 'set'
  | 'announce'

export type CallersRequest =
  /** Answers with a `Turn`. */
  | {
      readonly type: 'run'
      readonly operation: Call
      readonly outstanding: number
      readonly seconds: number
    }
  /** Answers with the percentiles of the time from `announce` until it was seen here, since the last such request. */
  | { readonly type: 'seen' }

/** Makes one call with this name. It may give up after `endMs` of `performance.now()`, when nothing counts any more. */
export type Calls = Partial<Record<Call, (name: string, endMs: number) => Promise<unknown>>>

let nameCount = 0
let delays = new Latencies()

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

function nameFor(operation: Call, caller: number): string {
  if (operation === 'lock-reused' || operation === 'set') return `own-${process.pid}-${caller}`
  if (operation === 'lock-contended' || operation === 'counter') return 'shared'
  return `invoice-${process.pid}-${(nameCount += 1)}`
}

async function run(
  { operation, outstanding, seconds }: CallersRequest & { readonly type: 'run' },
  calls: Calls,
): Promise<Turn> {
  const call = calls[operation]
  if (call === undefined) throw new Error(`this system has no ${operation}`)
  const latencies = new Latencies()
  const warmMs = performance.now() + seconds * 100
  const endMs = warmMs + seconds * 1_000
  let answers = 0
  const repeat = async (_: unknown, caller: number): Promise<void> => {
    for (let nowMs = performance.now(); nowMs < endMs; answers += 1) {
      const begunMs = nowMs
      await call(nameFor(operation, caller), endMs)
      nowMs = performance.now()
      if (nowMs >= warmMs && nowMs < endMs) latencies.add(nowMs - begunMs)
    }
  }
  await Promise.all(Array.from({ length: outstanding }, repeat))
  return { perSecond: latencies.count / seconds, ...latencies.percentiles(), errors: 0, answers }
}
