/** Judges an event by what counter.ts has printed in all pods. Pauses are only reported, because they depend on the machine. */
import assert from 'node:assert/strict'
import type { Turn } from './counter.ts'

type Increment = Turn & { readonly count: number }

const seconds = (ms: number): string => `${(ms / 1_000).toFixed(1)} s`

/** Judges the lines from `first` on, and returns their summary. Only a crash may fail calls, and nothing may lose a write. */
export function judge(lines: readonly string[], first: number, isCrash: boolean): string {
  for (const [earlier, later] of pairsOf(turnsIn(lines))) {
    const both = JSON.stringify([earlier, later])
    assert.ok(earlier.toMs <= later.fromMs, `two owners overlap: ${both}`)
    assert.ok(BigInt(earlier.token) < BigInt(later.token), `the token has not risen: ${both}`)
  }
  const before = incrementsIn(lines.slice(0, first))
  const all = incrementsIn(lines)
  const steps = pairsOf(all.slice(before.length - 1))
  const setbacks = steps.filter(([earlier, later]) => later.count <= earlier.count)
  assert.deepEqual(setbacks, [], 'increments are lost')
  const failures = lines.slice(first).filter((line) => line.startsWith('failed call'))
  if (!isCrash) assert.deepEqual(failures, [], 'no call fails')

  const pauseMs = Math.max(...steps.map(([earlier, later]) => later.toMs - earlier.toMs))
  return `${steps.length} increments, none lost, ${failures.length} failed calls, longest pause ${seconds(pauseMs)}`
}

export function incrementsIn(lines: readonly string[]): Increment[] {
  return turnsIn(lines).filter((turn): turn is Increment => turn.count !== undefined)
}

function turnsIn(lines: readonly string[]): Turn[] {
  return lines
    .filter((line) => line.startsWith('turn '))
    .map((line) => JSON.parse(line.slice('turn '.length)) as Turn)
    .toSorted((one, other) => one.fromMs - other.fromMs)
}

function pairsOf<T>(items: readonly T[]): [T, T][] {
  return items.slice(1).map((item, at) => [items[at]!, item])
}
