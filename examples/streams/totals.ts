/**
 * The streams, and what the workers add up.
 *
 * Each stream has a new event every few ms. The total of a stream is its checkpoint: the number of its next event, the sum
 * so far, and who has worked on it. A commit replaces them together, and only if its worker still owns the stream. So each
 * event counts exactly once, whoever is killed.
 */
import { setTimeout as delay } from 'node:timers/promises'
import type { Session } from 'conclave'
import type { PartitionOwner } from 'conclave'

export const streamCount = 12
/** The time between two events of a stream. */
const eventMs = 5

/** The setting that all workers share. */
export interface Settings {
  /** When the streams began, in ms since 1970. */
  readonly beganMs: number
  /** The time between two commits. */
  readonly commitMs: number
  /** When the setting was changed, in ms since 1970. */
  readonly changedMs: number
}

/** The time in which one worker has owned a stream, from its first commit to its last, in ms since 1970. */
export interface Span {
  readonly worker: number
  readonly fromMs: number
  readonly untilMs: number
}

export interface Total {
  /** The number of events that are counted. */
  readonly count: number
  readonly sum: number
  /** The oldest first. */
  readonly spans: readonly Span[]
}

const noTotal: Total = { count: 0, sum: 0, spans: [] }

/** Returns an amount from 0 to 999, always the same for an event. */
function amountOf(stream: number, event: number): number {
  return (Math.imul(stream * 100_003 + event + 1, 0x9e3779b1) >>> 0) % 1_000
}

/** Adds up the events of a stream from one number up to another. */
export function sumOf(stream: number, from: number, upTo: number): number {
  let sum = 0
  for (let event = from; event < upTo; event += 1) sum += amountOf(stream, event)
  return sum
}

/** Reads the total of a stream from outside, with everything that was committed before the call. */
export async function readTotal(
  session: Session,
  stream: number,
  signal: AbortSignal,
): Promise<Total> {
  const path = `/demo/partitions/streams%checkpoints/${stream}`
  const znode = await session.find(path, { read: 'linearizable', signal })
  const text = new TextDecoder().decode(znode?.data)
  return text === '' ? noTotal : (JSON.parse(text) as Total)
}

/** Adds up a stream for as long as the worker owns it. */
export async function addUp(
  { partition: stream, signal, checkpoint = noTotal, commit }: PartitionOwner<number, Total>,
  worker: number,
  settings: () => Settings,
): Promise<void> {
  let total = checkpoint
  const fromMs = Date.now()
  while (!signal.aborted) {
    const nowMs = Date.now()
    const count = Math.floor((nowMs - settings().beganMs) / eventMs)
    total = {
      count,
      sum: total.sum + sumOf(stream, total.count, count),
      spans: [...checkpoint.spans, { worker, fromMs, untilMs: nowMs }],
    }
    await commit(total)
    await delay(settings().commitMs, undefined, { signal })
  }
}
