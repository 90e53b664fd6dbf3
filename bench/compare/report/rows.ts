/** The results of a comparison: one row for each figure, with the results of all systems and rounds. */
import { median } from '../../harness.ts'

/** The column of the load's own limit. */
export const stubName = 'stub'

export type Unit = '/s' | 'ms' | 's' | 'MiB' | 'B' | 'B/s' | 'µs'

export interface Row {
  /** What was measured, for example `set 100 B, 30 × 100`. */
  readonly title: string
  readonly unit: Unit
  /** `cost` is the CPU time of a result: it shows whether the load was the bottleneck. */
  readonly kind: 'result' | 'cost'
  /** The results of all rounds, by the system's name. */
  readonly rounds: Readonly<Record<string, readonly number[]>>
}

export interface Comparison {
  /** Describes the machine and the systems. */
  readonly environment: Readonly<Record<string, string>>
  /** The names of the systems in the order of the columns, without the stub. */
  readonly systems: readonly string[]
  readonly rows: readonly Row[]
}

/** The comparisons, as far as they were measured. They have different columns. */
export interface Results {
  requests?: Comparison
  recipes?: Comparison
  backlogs?: Comparison
  queues?: Comparison
  groups?: Comparison
  steps?: Comparison
  fanOuts?: Comparison
  tunnel?: Comparison
  scale?: Comparison
  memory?: Comparison
  /** The recipes with `--zones`. */
  zones?: Comparison
}

/** Returns the earlier results with new ones, which replace those with the same title. */
export function joined(earlier: Comparison | undefined, latest: Comparison): Comparison {
  const keyOf = ({ title, kind }: Row): string => `${kind} ${title}`
  const rows = new Map(
    [...(earlier?.rows ?? []), ...latest.rows].map((row) => [keyOf(row), row] as const),
  )
  const systems = [...new Set([...(earlier?.systems ?? []), ...latest.systems])]
  return { ...latest, systems, rows: [...rows.values()] }
}

/** Returns the median of a system's rounds, or `undefined` if it was not measured. */
export function resultOf({ rounds }: Row, system: string): number | undefined {
  const all = rounds[system]
  return all === undefined || all.length === 0 ? undefined : median(all)
}

/** Returns a value with its unit and three digits. */
export function format(value: number | undefined, unit: Unit): string {
  if (value === undefined || Number.isNaN(value)) return '–'
  const digits = value >= 100 ? 0 : value >= 10 ? 1 : value > 0 && value < 0.01 ? 3 : 2
  const number = value.toLocaleString('en', {
    minimumFractionDigits: digits,
    maximumFractionDigits: digits,
  })
  return unit === '/s' ? `${number}/s` : `${number} ${unit}`
}
