/** Long access lists allow the same as short ones, and stay fast. */
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { AclPool } from '../../src/access/acl-pool.ts'
import { GrantIndex } from '../../src/access/grant-index.ts'
import { isAllowed, normalizeAcl, type AclEntry, type Identity } from '../../src/internal.ts'

const identity = fc.oneof(
  fc.record({ scheme: fc.constant('digest'), id: fc.constantFrom('ann:1', 'bob:2', 'eve:3') }),
  fc.record({ scheme: fc.constant('world'), id: fc.constantFrom('anyone', 'nobody') }),
  fc.record({
    scheme: fc.constant('ip'),
    id: fc.constantFrom(
      '10.0.0.1',
      '10.0.0.2',
      '10.0.1.1',
      '::1',
      '::ffff:10.0.0.1',
      '2001:db8::7',
    ),
  }),
)
const pattern = fc.record({
  scheme: fc.constant('ip'),
  id: fc.constantFrom(
    '10.0.0.0/24',
    '10.0.0.0/31',
    '10.0.0.1',
    '0.0.0.0/0',
    '2001:db8::/33',
    '::/0',
  ),
})
const line = fc
  .tuple(fc.integer({ min: 0, max: 31 }), fc.oneof(identity, pattern))
  .map(([permissions, who]): AclEntry => ({ permissions, ...who }))

/** Returns a list of `count` entries that counts how often an entry is read. */
function countedList(count: number): { readonly acl: readonly AclEntry[]; reads: () => number } {
  let reads = 0
  const acl = Array.from({ length: count }, (_, index): AclEntry => {
    const id = `10.${String(index >> 16)}.${String((index >> 8) & 255)}.${String(index & 255)}`
    return {
      permissions: 1,
      scheme: 'ip',
      get id() {
        reads += 1
        return id
      },
    }
  })
  return { acl, reads: () => reads }
}

describe('long access lists', () => {
  test('the index allows the same as the entries one by one', async () => {
    await fc.assert(
      fc.property(
        fc.array(line, { minLength: 1, maxLength: 16 }),
        fc.array(identity, { maxLength: 4 }),
        (acl, identities) => {
          const index = new GrantIndex(acl)
          for (const wanted of [1, 2, 4, 8, 16, 31]) {
            const allowed = (index.permissionsOf(identities) & wanted) !== 0
            expect(allowed).toBe(isAllowed(acl, wanted, identities))
          }
        },
      ),
      { numRuns: 500 },
    )
  })

  test('settling keeps the first of equal entries, also in long lists', async () => {
    await fc.assert(
      fc.property(fc.array(line, { maxLength: 60 }), (asked) => {
        const settled = normalizeAcl(asked, [])
        const keys = asked.map((one) => JSON.stringify(one))
        const expected = asked.filter((one, index) => keys.indexOf(JSON.stringify(one)) === index)
        const isLegal = asked.length > 0 && asked.every(({ id }) => id !== 'nobody')
        if (isLegal && settled !== null) expect(settled).toEqual(expected)
        if (!isLegal) expect(settled).toBeUndefined()
      }),
    )
  })

  test('settling reads each entry a limited number of times', () => {
    const { acl, reads } = countedList(10_000)
    expect(normalizeAcl(acl, [])).toHaveLength(10_000)
    expect(reads()).toBeLessThan(10 * 10_000)
  })

  test('many checks with many identities read the entries only once', () => {
    const { acl, reads } = countedList(10_000)
    const identities = Array.from({ length: 64 }, (_, index): Identity => {
      return { scheme: 'ip', id: `11.0.0.${String(index)}` }
    })
    expect(isAllowed(acl, 1, identities)).toBe(false)
    const first = reads()
    for (let check = 0; check < 100; check += 1) isAllowed(acl, 1, identities)
    expect(first).toBeLessThan(10 * 10_000)
    expect(reads()).toBe(first)
  })

  test('the pool does not read a list again that it already has', () => {
    const pool = new AclPool()
    const { acl, reads } = countedList(1_000)
    const copy = pool.take(acl)
    const first = reads()
    for (let user = 0; user < 100; user += 1) pool.take(copy)
    for (let user = 0; user < 101; user += 1) pool.release(copy)
    expect(reads()).toBe(first)
    expect(pool.size).toBe(0)
  })
})
