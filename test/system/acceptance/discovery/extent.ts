/** How much the programs of discovery do, in full and in the short form. */
import type { ProgramOf } from '../harness/runner.ts'

export interface Extent {
  /** How often replicas begin an ensemble, for each number of them. */
  readonly bootstrapCount: number
  /** The number of replicas of a large service. */
  readonly largeCount: number
  readonly replacementCount: number
  /** How often each ordinary operation is repeated. */
  readonly operationCount: number
  /** For programs that wait for a silent replica's removal. `undefined` is the default of Conclave. */
  readonly replaceAfterMs: number | undefined
  /** Whether a program runs all its variants, or only the first. */
  readonly hasVariants: boolean
  /** Whether times have limits. The short form only prints them, because it shares the machine with other tests. */
  readonly checksTime: boolean
}

export const fullExtent: Extent = {
  bootstrapCount: 20,
  largeCount: 10,
  replacementCount: 300,
  operationCount: 10,
  replaceAfterMs: undefined,
  hasVariants: true,
  checksTime: true,
}

export const shortExtent: Extent = {
  bootstrapCount: 1,
  largeCount: 6,
  replacementCount: 3,
  operationCount: 1,
  replaceAfterMs: 2_000,
  hasVariants: false,
  checksTime: false,
}

export type Program = ProgramOf<Extent>

export function variantsOf<T>({ hasVariants }: Extent, all: readonly T[]): readonly T[] {
  return hasVariants ? all : all.slice(0, 1)
}

export const inSeconds = (ms: number): string => `${(ms / 1_000).toFixed(1)} s`
