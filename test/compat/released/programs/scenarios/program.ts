/** Random programs in which two processes work together for a while, as plain data. Nothing disturbs the ensemble. */
import { Random } from '@conclave/sim'

/** Both processes run stored schedules, whose database is away for a moment. */
export interface SharedSchedules {
  readonly type: 'schedules'
  readonly concurrency: number
  readonly attempts: number
  readonly tenantCount: number
  /** Whether each tenant has one time, during the outage, or is polled every 5 s. */
  readonly isRepeating: boolean
  readonly runMs: number
  /** The duration of one more run, which begins before the others. */
  readonly exportMs: number | undefined
  readonly outageMs: number
  /** Whether all runs fail in the second process. */
  readonly isOneBroken: boolean
}

/** One process holds a lock, and the other asks for it every 10 s. */
export interface Standby {
  readonly type: 'standby'
  readonly holds: 'lock' | 'tryLock' | 'readLock' | 'acquire' | 'tryAcquire'
  readonly asks: 'tryLock' | 'tryAcquire' | 'lock'
  readonly holdMs: number
}

const storeCalls = {
  keyv: ['set', 'set', 'setBriefly', 'get', 'has', 'delete', 'fill', 'clear', 'count'],
  sessions: ['set', 'set', 'setBriefly', 'get', 'touch', 'delete', 'fill', 'clear', 'count'],
  limits: ['increment', 'increment', 'increment', 'decrement', 'get', 'delete'],
} as const
export type StoreName = keyof typeof storeCalls
export type StoreCall<Name extends StoreName = StoreName> = (typeof storeCalls)[Name][number]

/** Both processes call one store. */
export interface StoreUse {
  readonly type: 'stores'
  readonly store: StoreName
  readonly steps: readonly {
    readonly process: 0 | 1
    /** These begin together, on one key. The step ends when the last one has, or after `pauseMs` more. */
    readonly calls: readonly StoreCall[]
    readonly key: string
    readonly pauseMs: number
  }[]
}

export type Scenario = SharedSchedules | Standby | StoreUse

export function programOf(seed: number): Scenario {
  const random = new Random(seed, 'scenario')
  const pick = <const T>(...choices: readonly T[]): T => random.pick(choices)
  const type = pick('schedules', 'schedules', 'standby', 'stores', 'stores')
  if (type === 'standby') {
    return {
      type,
      holds: pick('lock', 'tryLock', 'readLock', 'acquire', 'tryAcquire'),
      asks: pick('tryLock', 'tryAcquire', 'lock'),
      holdMs: pick(35_000, 600_000, 600_000),
    }
  }
  if (type === 'schedules') {
    return {
      type,
      concurrency: pick(1, 1, 4),
      attempts: pick(1, 2, 5, 5),
      tenantCount: pick(4, 20, 20),
      isRepeating: pick(false, true),
      runMs: pick(0, 0, 200),
      exportMs: pick(undefined, 9_000, 600_000, 600_000),
      outageMs: pick(0, 1_000, 1_000, 4_000),
      isOneBroken: random.chance(1 / 4),
    }
  }
  const store = pick('keyv', 'sessions', 'limits')
  const steps = Array.from({ length: 12 }, () => ({
    process: pick(0, 1),
    calls: Array.from({ length: pick(1, 1, 2) }, () => pick<StoreCall>(...storeCalls[store])),
    key: pick('a', 'b'),
    pauseMs: pick(0, 0, 0, 3_000),
  }))
  return { type, store, steps }
}
