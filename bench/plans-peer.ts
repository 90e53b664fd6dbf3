/** A service with an embedded peer that stores and runs schedules: see plans.bench.ts. */
import { monitorEventLoopDelay } from 'node:perf_hooks'
import { open, type Peer } from 'conclave'
import { join, type Schedules } from 'conclave/recipes'
import { answerRequests } from '../test/support/processes/ipc.ts'
import type { HostRequest } from './processes.ts'

const callers = 32

export type PlansRequest =
  | Extract<HostRequest, { readonly type: 'open' }>
  /** Joins, and measures from then on. */
  | { readonly type: 'join' }
  /** Stores the schedules with the numbers from `from` up to before `to`. */
  | { readonly type: 'set'; readonly from: number; readonly to: number; readonly dueMs: number }
  | { readonly type: 'count' }
  | { readonly type: 'result' }

export interface PlansResult {
  /** The key of each run. */
  readonly keys: readonly string[]
  /** When the last run began, in ms since 1970. */
  readonly lastMs: number
  readonly peakMiB: number
  /** The longest time between two ticks of a timer of 1 ms: no turn of the event loop was longer. */
  readonly longestMs: number
  readonly errors: readonly string[]
}

/** Zones without daylight saving time, with their offsets in hours. */
const zones = [
  ['UTC', 0],
  ['Asia/Tokyo', 9],
  ['Africa/Nairobi', 3],
  ['America/Bogota', -5],
] as const

const keys: string[] = []
const errors: string[] = []
let lastMs = 0
let peer: Peer | undefined
let plans: Schedules | undefined
// Not loop-watch.ts, which would keep a core busy in each of the three processes.
const delays = monitorEventLoopDelay({ resolution: 1 })

answerRequests(async (request: PlansRequest): Promise<unknown> => {
  switch (request.type) {
    case 'open':
      peer = await open(request.options)
      return peer.ready({ timeoutMs: 30_000 }).then(() => 'ready')
    case 'join': {
      if (peer === undefined) throw new Error('ask `open` first')
      const app = await join(peer, '/bench', { onError: (error) => errors.push(String(error)) })
      delays.enable()
      plans = app.schedules('report', ({ key }) => {
        keys.push(key)
        lastMs = Date.now()
      })
      return 'joined'
    }
    case 'set':
      return store(request)
    case 'count':
      return keys.length
    case 'result': {
      const peakMiB = process.resourceUsage().maxRSS / 1_024
      return { keys, lastMs, peakMiB, errors, longestMs: delays.max / 1e6 } satisfies PlansResult
    }
  }
})

/** Each schedule is a daily cron expression in one of the zones, and all are due at `dueMs`. */
async function store({ from, to, dueMs }: PlansRequest & { readonly type: 'set' }): Promise<void> {
  let next = from
  const loop = async (): Promise<void> => {
    while (next < to) {
      const tenant = next++
      const [timeZone, hours] = zones[tenant % zones.length] ?? zones[0]
      const wall = new Date(dueMs + hours * 3_600_000)
      const cron = `${wall.getUTCSeconds()} ${wall.getUTCMinutes()} ${wall.getUTCHours()} * * *`
      await plans?.set(`tenant-${tenant}`, cron, { timeZone, data: { tenant, tier: 'pro' } })
    }
  }
  await Promise.all(Array.from({ length: callers }, loop))
}
