/** Compares a stat with a znode of the model. */
import type { Stat } from '@conclave/core/internal'
import { statOf, type ModelZnode } from '../../model/znode.ts'

/** Returns the fields that differ, as `name: actual, must be expected`, or an empty string. */
export function statDifferences(stat: Stat, known: ModelZnode): string {
  return Object.entries(statOf(known))
    .filter(([name, value]) => stat[name as keyof Stat] !== value)
    .map(([name, value]) => `${name}: ${stat[name as keyof Stat]}, must be ${value}`)
    .join('; ')
}
