/**
 * The *step log* of a job: the results of its steps, the deadlines of its sleeps and waits, and its signals. Each *entry* is a
 * znode that never changes. The job has a summary, which is enough to decide every race without reading an entry.
 *
 * Invariant: a log has at most one entry of each type and name.
 */
import { Buffer } from 'node:buffer'
import { hash } from 'node:crypto'
import { textOf } from './stored-json.ts'

/** `stepCount` counts steps, sleeps and waits. `signalCount` bounds the waits too, because the job has a digest of each. */
export const logLimits = { stepCount: 1_000, signalCount: 250, bytes: 1024 * 1024 }
/** What an entry counts against `maxBytes`, beside its data. */
export const entryOverheadBytes = 200
const digestLength = 9
const newline = 0x0a

/** Where a job is in its function. */
export interface QueueStep {
  /** The method of the job that it has called. */
  readonly type: 'step' | 'sleep' | 'waitFor'
  /** The name that this call got. */
  readonly name: string
}

export type EntryType = QueueStep['type'] | 'signal'

/** What a job stores about its log. */
export interface StepLog {
  /** The place at which the job began the log. It stays when `retry` moves the job. */
  readonly name: string
  readonly count: number
  readonly bytes: number
  /** The digests of the names of its signals, and of its waits that have timed out. No name is in both. */
  readonly signals?: readonly string[] | undefined
  readonly timeouts?: readonly string[] | undefined
  /**
   * Set while a sleep may last: the index of the first such entry, and the latest of their deadlines. All other sleeps are
   * over, even if the clock is set back.
   */
  readonly sleeps?: { readonly from: number; readonly untilMs: number } | undefined
}

/** Returns the number of entries that the job's function has saved. */
export function savedCountOf(log: StepLog | undefined): number {
  return log === undefined ? 0 : log.count - (log.signals?.length ?? 0)
}

/** Returns what a log counts against `maxBytes`. */
export function logWeightOf(log: StepLog | undefined): number {
  return log === undefined ? 0 : log.bytes + log.count * entryOverheadBytes
}

export function digestOf(name: string): string {
  return hash('sha256', JSON.stringify(name), 'base64url').slice(0, digestLength)
}

/** Returns the first line of an entry, which identifies it in its log. */
export function keyOf(type: EntryType, name: string): string {
  return `${type} ${JSON.stringify(name)}`
}

/** `value` is MessagePack, or empty for `undefined`. */
export function formatEntry(key: string, value: Uint8Array): Uint8Array {
  return Buffer.concat([Buffer.from(`${key}\n`), value])
}

export function parseEntry(data: Uint8Array): { key: string; value: Uint8Array } {
  const end = data.indexOf(newline)
  return { key: textOf(data.subarray(0, end)), value: data.subarray(end + 1) }
}
