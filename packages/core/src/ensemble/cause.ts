/**
 * The notes at the start of a configuration's `cause`, such as `[pair 1f3a@9c2e] [missing 3] voter 3 is silent`. The stored
 * format of a configuration has no fields for them.
 */
import type { PeerId } from '../ids.ts'
import { maxCauseLength, type Configuration } from './configuration.ts'

export interface Cause {
  /** The ids of the head that gives the casting vote of this configuration's two voters (U13). */
  readonly headIds: readonly string[]
  /** The voters that have lost their vote for their silence, until they return or another replica gets it. */
  readonly missing: readonly PeerId[]
  readonly text: string
}

const notes = /^(?:\[pair ([^\]]+)\] )?(?:\[missing ([\d ]+)\] )?(.*)$/s

export function causeOf(configuration: Configuration | null): Cause {
  const [, headIds, missing, text = ''] = notes.exec(configuration?.cause ?? '') ?? []
  return {
    headIds: headIds?.split(' ') ?? [],
    missing: missing?.split(' ').map(Number) ?? [],
    text,
  }
}

export function formatCause({ headIds, missing, text }: Cause): string {
  const note = (name: string, values: readonly (string | number)[]): string =>
    values.length === 0 ? '' : `[${name} ${values.join(' ')}] `
  return (note('pair', headIds) + note('missing', missing) + text).slice(0, maxCauseLength)
}
