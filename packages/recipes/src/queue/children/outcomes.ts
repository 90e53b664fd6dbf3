/** Reads the outcomes of the children of one call. After a retry of the parent, those lie in several families. */
import type { ReadResult } from '@conclave/core'
import { isBytes } from '@conclave/core/internal'
import {
  formatOutcome,
  maxOutcomeBytesOf,
  parseFamily,
  parseOutcome,
  type ChildFailure,
  type ChildOutcome,
  type Outcomes,
} from '../format/family.ts'
import { entryOverheadBytes, logLimits } from '../format/step-log.ts'
import { cancellation } from '../life/errors.ts'
import { maxPathsPerRead, readSaved } from '../steps/log-copy.ts'
import type { Run } from '../steps/run.ts'

/** A child that a family adds: its index among those of the call, and how it has ended before. */
export interface Member {
  readonly at: number
  readonly failure: ChildFailure | undefined
}

export function familyNameOf({ log }: Run, index: number): string {
  return `${log.summary?.name ?? ''}/${index}`
}

/** `index` is that of the first entry of a family that has ended. `isOne` for `run`. */
export async function readOutcomes(run: Run, index: number, isOne: boolean): Promise<Outcomes> {
  const [{ state }, { session }] = [run.host.owner, run.owner.claim.workerSession]
  const name = familyNameOf(run, index)
  const known = run.log.copy.families.get(name)
  if (known !== undefined) return known
  const [stored] = await readSaved(state, session, [state.layout.family(name)])
  const { added, count, earlier } = parseFamily((stored as ReadResult).data)
  const all =
    earlier === undefined
      ? new Array<Uint8Array>(count).fill(formatOutcome({ error: cancellation }))
      : [...(await readOutcomes(run, earlier, isOne)).all]
  const members = earlier === undefined ? undefined : membersAfter(all, isOne)
  const paths = Array.from({ length: added }, (_, at) => state.layout.family(`${name}/${at}`))
  const fitCount = Math.floor(logLimits.bytes / maxOutcomeBytesOf(all.length))
  const found = await readSaved(state, session, paths, Math.min(maxPathsPerRead, fitCount))
  for (const [number, { data }] of found.entries()) all[members?.[number]?.at ?? number] = data
  const outcomes = {
    all,
    ms: found.reduce((ms, { stat }) => Math.max(ms, stat.ctime), 0),
    bytes: found.reduce((sum, { data }) => sum + data.length + entryOverheadBytes, 0),
  }
  run.log.copy.families.set(name, outcomes)
  return outcomes
}

/** Returns the children that a retry of the parent continues: the failed one of a `run`, or the cancelled ones of a `runAll`. */
export function membersAfter(all: readonly Uint8Array[], isOne: boolean): Member[] {
  return all
    .map(parseOutcome)
    .flatMap((one, at) =>
      isFailure(one) && (isOne || one.error.code === cancellation.code) ? { at, failure: one } : [],
    )
}

export function isFailure(outcome: ChildOutcome): outcome is ChildFailure {
  return !isBytes(outcome)
}
