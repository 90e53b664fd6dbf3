/**
 * Selects the effects (I/O requests of a peer's state machine) for the simulated disk, which performs them in order.
 */
import type { Effect } from '@conclave/core/internal'

const diskEffects = [
  'append-log',
  'purge-log',
  'read-log',
  'write-checkpoint',
  'open-snapshot',
  'read-snapshot',
  'write-snapshot',
  'close-snapshot',
] as const

export type DiskEffect = Extract<Effect, { type: (typeof diskEffects)[number] }>

const diskTypes: ReadonlySet<string> = new Set(diskEffects)

/** Returns true if a disk performs this effect. */
export function isForDisk(effect: Effect): effect is DiskEffect {
  return diskTypes.has(effect.type)
}
