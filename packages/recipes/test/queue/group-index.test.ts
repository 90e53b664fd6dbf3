import { expect, test } from 'vitest'
import type { JobBatch } from '../../src/queue/format/job-batch.ts'
import { GroupIndex } from '../../src/queue/groups/group-index.ts'
import { range } from './helpers.ts'

/** Returns how often the index looks at a group while each starts one job. */
function costOf(groupCount: number): number {
  const index = new GroupIndex({ earliestMs: 0, latestMs: 0, localMs: 0 })
  index.advance({ maxRunning: 1 })
  for (const at of range(groupCount)) {
    const jobs = [{ at: 0, size: 1, group: `${at}` }]
    const batch = { name: `${at}`, priority: 0, createdMs: 0, czxid: at, jobs }
    index.set({ batch: batch as Partial<JobBatch> as JobBatch, slices: undefined }, jobs, 0)
  }
  const takeAll = (): object[] =>
    range(groupCount).map(() => {
      const group = index.next(0)!
      index.take(group, 0)
      return group
    })
  const groups = takeAll()
  expect([new Set(groups).size, index.next(0)]).toEqual([groupCount, undefined])
  index.rollBack(0)
  let lookCount = 0
  for (const group of groups)
    Object.defineProperty(group, 'priority', { get: () => ((lookCount += 1), 0), set: String })
  expect(takeAll().every((group, at) => group === groups[at])).toBe(true)
  return lookCount / groupCount
}

test('a turn costs the logarithm of the number of groups, and rollBack restores their order', () => {
  for (const groupCount of [200, 2_000])
    expect(costOf(groupCount)).toBeLessThan(8 * Math.log2(groupCount))
})
