import { expect, test } from 'vitest'
import { HeadAccess } from '../../src/formation/archive/head/head-access.ts'
import type { Chain, Head } from '../../src/step/archive.ts'

const chainTo = (last: number) => ({ id: 'chain', end: { last, crc: 0 } }) as Chain

/** Returns the end of the chain in the head that is written after a reading with a tail from 1 to 2. */
function endWrittenAfter(claimant: number, isTailFinal: boolean): number | undefined {
  const written: Head[] = []
  const state = { nowMs: 0, output: { add: ({ head }: { head: Head }) => written.push(head) } }
  const access = new HeadAccess(state as never, {} as never)
  const head = { counter: 1, claimant, chain: chainTo(2), uploader: 7 } as Head
  access.reading = { head, version: '1', withoutTail: { chain: chainTo(1), uploader: 7 } }
  access.write({ ...head, epoch: 2 }, { isTailFinal })
  return written[0]?.chain?.end.last
}

test('B12: a head does not name a tail that a longer run can overtake', () => {
  expect(endWrittenAfter(0, false)).toBe(1)
})

test('a head names the tail after a claim, or if no run can be longer', () => {
  expect([endWrittenAfter(9, false), endWrittenAfter(0, true)]).toEqual([2, 2])
})
