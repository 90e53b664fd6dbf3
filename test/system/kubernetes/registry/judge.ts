/** Judges an event by what counter.ts has printed in all pods. Pauses are only reported, because they depend on the machine. */
import assert from 'node:assert/strict'
import type { Turn } from './counter.ts'

/** The leader uploads every 10 s. The rest is for a busy machine. */
const maxLostMs = 20_000

type Increment = Turn & { readonly count: number }

const seconds = (ms: number): string => `${(ms / 1_000).toFixed(1)} s`

/** Judges the lines from `first` on, and returns their summary. Only a crash may fail calls, and lose the last writes once. */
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
  assert.ok(setbacks.length <= (isCrash ? 1 : 0), `lost increments: ${JSON.stringify(setbacks)}`)
  const failures = lines.slice(first).filter((line) => line.startsWith('failed call'))
  if (!isCrash) assert.deepEqual(failures, [], 'no call fails')

  const lost = setbacks[0] === undefined ? 'none lost' : judgeLoss(all, ...setbacks[0])
  const pauseMs = Math.max(...steps.map(([earlier, later]) => later.toMs - earlier.toMs))
  return `${steps.length} increments, ${lost}, ${failures.length} failed calls, longest pause ${seconds(pauseMs)}`
}

export function incrementsIn(lines: readonly string[]): Increment[] {
  return turnsIn(lines).filter((turn): turn is Increment => turn.count !== undefined)
}

function judgeLoss(all: readonly Increment[], last: Increment, next: Increment): string {
  const kept = all.findLast(({ count, toMs }) => count < next.count && toMs < last.toMs)
  assert.ok(kept !== undefined, 'the counter has begun again')
  const lostMs = last.toMs - kept.toMs
  const loss = `${last.count - kept.count} lost (the last ${seconds(lostMs)})`
  assert.ok(lostMs <= maxLostMs, loss)
  return loss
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
