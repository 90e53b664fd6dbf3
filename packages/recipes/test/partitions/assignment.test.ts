import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import {
  assign,
  isSameAssignment,
  type Assignment,
  type WeightedMember,
} from '../../src/partitions/assignment.ts'

const none: Assignment = new Map()
const named = (count: number): string[] => Array.from({ length: count }, (_, at) => String(at))
const equal = (count: number): WeightedMember[] => named(count).map((id) => ({ id, weight: 1 }))

/** Returns the number of partitions that are no longer where they were. */
function movesBetween(before: Assignment, after: Assignment): number {
  let moved = 0
  for (const [id, partitions] of before) {
    const kept = new Set(after.get(id))
    moved += partitions.filter((one) => !kept.has(one)).length
  }
  return moved
}

const anyWeight = fc.oneof(
  fc.constant(1),
  fc.integer({ min: 0, max: 10 }),
  fc.double({ min: 0.01, max: 100, noNaN: true }),
)
const anyMembers = fc
  .array(anyWeight, { minLength: 1, maxLength: 20 })
  .map((weights) => weights.map((weight, at) => ({ id: `m${String(at)}`, weight })))
const anyPartitions = fc.integer({ min: 0, max: 300 }).map(named)
/** What a corrupt or foreign znode could say: unknown members and partitions, and some twice. */
const anyAssignment: fc.Arbitrary<Assignment> = fc
  .array(
    fc.tuple(
      fc.integer({ min: 0, max: 25 }),
      fc.array(fc.integer({ min: 0, max: 320 }), { maxLength: 60 }),
    ),
    { maxLength: 20 },
  )
  .map((rows) => new Map(rows.map(([id, own]) => [`m${String(id)}`, own.map(String)])))

describe('assign', () => {
  test('gives each partition to exactly one member, in its exact share rounded down or up', async () => {
    await fc.assert(
      fc.property(anyPartitions, anyMembers, anyAssignment, (partitions, members, present) => {
        const total = members.reduce((sum, { weight }) => sum + weight, 0)
        const result = assign(partitions, members, present)

        expect([...result.values()].flat().sort()).toEqual(total > 0 ? [...partitions].sort() : [])
        for (const { id, weight } of members) {
          const share = total > 0 ? (partitions.length * weight) / total : 0
          expect(Math.abs((result.get(id)?.length ?? 0) - share)).toBeLessThan(1)
        }
      }),
    )
  })

  test('changes nothing if nothing has changed', async () => {
    await fc.assert(
      fc.property(anyPartitions, anyMembers, anyAssignment, (partitions, members, present) => {
        const once = assign(partitions, members, present)

        expect(isSameAssignment(assign(partitions, members, once), once)).toBe(true)
      }),
    )
  })

  test('when one of some equal members leaves, only its partitions move', async () => {
    await fc.assert(
      fc.property(
        anyPartitions,
        fc.integer({ min: 2, max: 20 }),
        fc.nat(19),
        (partitions, count, gone) => {
          const before = assign(partitions, equal(count), none)
          const left = String(gone % count)
          const rest = equal(count).filter(({ id }) => id !== left)
          const after = assign(partitions, rest, before)

          expect(movesBetween(before, after)).toBe(before.get(left)?.length)
        },
      ),
    )
  })

  test('when a member joins, partitions move only to it', async () => {
    await fc.assert(
      fc.property(anyPartitions, fc.integer({ min: 1, max: 20 }), (partitions, count) => {
        const before = assign(partitions, equal(count), none)
        const after = assign(partitions, equal(count + 1), before)

        expect(movesBetween(before, after)).toBe(after.get(String(count))?.length)
      }),
    )
  })

  test('when a member with any weight leaves, at most its share and one for each other member move', async () => {
    await fc.assert(
      fc.property(anyPartitions, anyMembers, (partitions, members) => {
        const before = assign(partitions, members, none)
        const after = assign(partitions, members.slice(1), before)

        const share = before.get('m0')?.length ?? 0
        expect(movesBetween(before, after)).toBeLessThanOrEqual(share + members.length - 1)
      }),
    )
  })
})
