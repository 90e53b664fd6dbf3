/**
 * The points in the protocol at which a simulated peer can be made to crash or pause. They are hard for recovery, and
 * random timing would rarely hit them. A point names an input (event) or an output (effect) of one step of the peer's
 * state machine.
 *
 * At an effect, the step is interrupted: a random subset of its effects is performed, and a random part of the pending
 * writes survives. So one point covers the moments before and after the effect. At an event, the peer stops just before
 * handling it.
 */
import type { Effect, Event } from '@conclave/core/internal'

const effectPoints = [
  'append-page',
  'append-accepted-epoch',
  'append-current-epoch',
  'append-configuration',
  'append-truncate',
  'append-snapshot-installed',
  'append-damage-healed',
  'send-leader-info',
  'send-ack-epoch',
  'send-snap',
  'send-new-leader',
  'send-ack-new-leader',
  'send-up-to-date',
  'send-proposal',
  'send-ack',
  'send-commit',
  'send-requests',
  'send-goodbye',
  'write-checkpoint',
  'purge-log',
  'open-snapshot',
  'write-snapshot',
  'deliver',
] as const

const eventPoints = [
  'log-synced',
  'checkpoint-written',
  'snapshot-received',
  'receive-trunc',
  'receive-snap',
  'receive-new-leader',
  'receive-up-to-date',
  'receive-proposal',
  'receive-commit',
] as const

/** The points that random faults use. `apply` is a step that applies committed txns. */
export const usualCrashPoints = [...effectPoints, ...eventPoints, 'apply'] as const
/** All points, including those of a page that changes the members: its append and its arrival. */
export const crashPoints = [
  ...usualCrashPoints,
  'append-reconfiguration',
  'receive-reconfiguration',
] as const
export type CrashPoint = (typeof crashPoints)[number]

/** Returns true if the effect belongs to this point. */
export function isEffectAt(effect: Effect, point: CrashPoint): boolean {
  switch (effect.type) {
    case 'append-log':
      return effect.records.some(
        (record) =>
          point === `append-${record.type}` ||
          (point === 'append-reconfiguration' &&
            record.type === 'page' &&
            record.page.reconfigures),
      )
    case 'send':
      return effect.messages.some((message) => point === `send-${message.type}`)
    default:
      return effect.type === point
  }
}

/** Returns true if the event belongs to this point. */
export function isEventAt(event: Event, point: CrashPoint): boolean {
  if (event.type === 'message-received') {
    const { message } = event
    const reconfigures = message.type === 'proposal' && message.page.reconfigures
    return point === (reconfigures ? 'receive-reconfiguration' : `receive-${message.type}`)
  }
  return event.type === point
}
