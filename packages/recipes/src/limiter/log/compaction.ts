/**
 * Sums the last checkpoint of a limiter and the later messages of its topic, for the next checkpoint. A process cannot use
 * its own counts for that, because they include takes that the relay has carried, and that will be logged later.
 */
import type { Call } from '@conclave/core'
import { isMessage, type Delta } from '../counting/messages.ts'
import type { Tallies } from '../counting/tallies.ts'
import { Checkpoints, type Snapshot } from './checkpoints.ts'
import type { LimiterLocation } from './exchange.ts'

/** What to sum, and where. */
export interface Compaction {
  readonly location: LimiterLocation
  /** Empty counts. */
  readonly tallies: Tallies
  /** The offset of the last message. */
  readonly upTo: string
  /** The time of the leader. */
  readonly nowMs: number
}

/** Returns `undefined` if the topic has dropped messages meanwhile. */
export async function compact(
  { location, tallies, upTo, nowMs }: Compaction,
  call: Call,
): Promise<Snapshot | undefined> {
  const merge = (deltas: readonly Delta[], sentMs: number): void => {
    for (const delta of deltas) tallies.merge(delta, Math.min(sentMs, nowMs), nowMs, 'topic')
  }
  const checkpoints = new Checkpoints(location.checkpoint)
  await using events = await location.topic().subscribe({ ...call, since: 'oldest' })
  // A variable would keep the deltas in memory beside their tallies.
  await checkpoints.load(call).then((last) => last && merge(last.deltas, last.sentMs))
  for await (const event of events) {
    if (event.type === 'gap') return undefined
    const { message, offset } = event
    if (isMessage(message) && checkpoints.admit(message)) merge(message[4], message[2])
    if (offset !== upTo) continue
    const deltas = tallies.heaviestFirst(nowMs).map((tally) => tally.capture(nowMs))
    return { sentMs: nowMs, deltas, included: checkpoints.included }
  }
  return undefined
}
