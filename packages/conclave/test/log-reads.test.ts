/** Failed reads of the log while a learner needs old pages. */
import type { CoordinationError } from '@conclave/core'
import {
  defaultLimits,
  defaultTiming,
  Replica,
  type Effect,
  type Event,
  type PeerCore,
  type Zxid,
} from '@conclave/core/internal'
import { CorruptionError, type Log, type Snapshot } from '@conclave/storage'
import { describe, expect, test } from 'vitest'
import { Driver } from '../src/peer/driver/driver.ts'
import type { DriverListener } from '../src/peer/driver/driver-listener.ts'
import { ManualClock } from './manual-clock.ts'

describe('a log that cannot be read', () => {
  /** Runs a driver whose core reads the log once, and returns the events that follow the failure. */
  async function reading(error: Error): Promise<{ heard: Event[]; failures: CoordinationError[] }> {
    const clock = new ManualClock()
    const failures: CoordinationError[] = []
    const listener: DriverListener = {
      onStatus: () => undefined,
      onRefused: () => undefined,
      onLink: () => undefined,
      onReport: () => undefined,
      onPurged: () => undefined,
      onStepped: () => undefined,
      onFailed: (failure) => void failures.push(failure),
    }
    const driver = new Driver(clock, defaultLimits, defaultTiming, listener)
    const heard: Event[] = []
    const read: Effect = { type: 'read-log', reader: 7, after: 0 as Zxid, maxBytes: 1 }
    const core = {
      replica: Replica.empty(),
      step(events: readonly Event[]): readonly Effect[] {
        heard.push(...events.filter(({ type }) => type !== 'tick'))
        return clock.nowMs() === startedMs ? [read] : []
      },
    }
    const startedMs = clock.nowMs()
    const log = { read: async () => Promise.reject(error) } as unknown as Log
    const world = { core: core as unknown as PeerCore, log, transport: null }
    driver.start({ ...world, snapshot: {} as Snapshot<Replica> })
    clock.turn()
    for (let tick = 0; tick < 5; tick += 1) await Promise.resolve()
    clock.advance(1)
    clock.turn()
    return { heard, failures }
  }

  test('a temporary error is reported to the core, which drops the waiting learner', async () => {
    const { heard, failures } = await reading(new Error('EMFILE'))
    expect(heard).toEqual([{ type: 'log-read-failed', reader: 7, reason: 'EMFILE' }])
    expect(failures).toEqual([])
  })

  test('corruption in the log stops the peer', async () => {
    const { heard, failures } = await reading(new CorruptionError('no page where one was written'))
    expect(heard).toEqual([])
    expect(failures).toMatchObject([{ code: 'STORAGE_FAILED' }])
  })
})
