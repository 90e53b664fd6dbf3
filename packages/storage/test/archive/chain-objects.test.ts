import type { Zxid } from '@conclave/core/internal'
import { expect, test } from 'vitest'
import {
  chainIdOf,
  chainsAmong,
  expiredAmong,
  partKey,
  runKey,
  runsUpTo,
  type StoredChain,
} from '../../src/archive/chain-objects.ts'

const idAt = (fromMs: number): string => chainIdOf(fromMs, 1, 7)
const part = (fromMs: number, number = 1, isLast = true): string =>
  partKey(idAt(fromMs), 10 as Zxid, number, isLast)
const run = (after: number, last: number): string => runKey(idAt(0), after as Zxid, last as Zxid, 0)
const chainsOf = (...keys: string[]): StoredChain[] =>
  chainsAmong(keys.map((key) => ({ key, bytes: 1 })))

test('a snapshot counts only with all its parts', () => {
  const chains = chainsOf(part(1, 1, false), part(2, 2), part(3, 1, false), part(3, 2))

  expect(chains.map(({ snapshot }) => snapshot?.parts.length)).toEqual([undefined, undefined, 2])
})

test('finds the way through the overlapping runs of two leaders, and stops at a gap', () => {
  const [chain] = chainsOf(part(0), run(10, 20), run(20, 25), run(20, 30), run(30, 40), run(50, 60))

  expect(runsUpTo(chain!).map(({ key }) => key)).toEqual([run(10, 20), run(20, 30), run(30, 40)])
  expect(runsUpTo(chain!, 25).map(({ key }) => key)).toEqual([run(10, 20), run(20, 25)])
})

test('retention keeps what any later time needs, the current chain, and the objects of others', () => {
  const chains = chainsOf(part(1), part(2), part(3), part(4, 1, false), part(9), 'chains/notes.txt')

  expect(
    expiredAmong(chains, 5, idAt(2)).flatMap(({ objects }) => objects.map(({ key }) => key)),
  ).toEqual([part(1)])
})
