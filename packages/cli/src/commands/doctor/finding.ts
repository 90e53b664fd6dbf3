/** The result of one `conclave doctor` check: a measured value, its limit, and a suggested fix. */
import { versionText } from '../../frame/node-version.ts'

/** A measurement, before it is compared with its limit. */
export interface Measured {
  /** A short name for the check. */
  readonly check: string
  /** `null` if there was no answer. */
  readonly value: number | null
  readonly unit: 'ms' | 'bytes' | 'files' | 'count' | 'version'
  /** What to do if the value is beyond its limit. */
  readonly remedy: string
}

/** A measured value and its verdict. It has one of `max` and `min`. */
export interface Finding extends Measured {
  readonly ok: boolean
  /** True if the value is beyond its limit, but counts as `ok`. */
  readonly isWarning?: boolean
  readonly max?: number
  readonly min?: number
}

export function atMost(max: number, measured: Measured): Finding {
  return { ...measured, ok: measured.value !== null && measured.value <= max, max }
}

export function atLeast(min: number, measured: Measured): Finding {
  return { ...measured, ok: measured.value !== null && measured.value >= min, min }
}

/** Returns a warning for a check that could not run. It does not count as a failure. */
export function unmeasured(finding: Omit<Finding, 'value' | 'ok'>): Finding {
  return { ...finding, value: null, ok: true, isWarning: true }
}

/** Returns a finding in JSON: the remedy only if it is needed, and versions as text. */
export function findingJson(finding: Finding): object {
  const { ok, isWarning, check, value, unit, max, min, remedy } = finding
  const shown = (one: number | null | undefined): number | string | null | undefined =>
    typeof one === 'number' && unit === 'version' ? textOf(one, unit) : one
  const limits = { max: shown(max), min: shown(min) }
  const advice = isWarning === true ? { warning: true, remedy } : ok ? {} : { remedy }
  return { check, ok, value: shown(value), unit, ...limits, ...advice }
}

/** Returns the table cells of a finding: name, value and limit. */
export function findingCells({ check, value, unit, max, min }: Finding): readonly string[] {
  const limit =
    max === undefined ? `at least ${textOf(min ?? 0, unit)}` : `at most ${textOf(max, unit)}`
  return [check, value === null ? 'no answer' : textOf(value, unit), limit]
}

function textOf(value: number, unit: Measured['unit']): string {
  switch (unit) {
    case 'ms':
      return `${String(value)} ms`
    case 'bytes':
      return `${(value / 1e9).toFixed(1)} GB`
    case 'files':
    case 'count':
      return String(value)
    case 'version':
      return versionText(value)
  }
}

/** Rounds to 0.1 ms, the precision of the measurements. */
export function tenths(ms: number): number {
  return Math.round(ms * 10) / 10
}
