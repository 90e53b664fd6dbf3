/** A leader whose memory is full refuses bulk data first, and locks never. */
import { expect, test } from 'vitest'
import { footprintOf, unlimitedMemory, type TreeRequest } from '../../src/internal.ts'
import { withTree } from './lone-leader.ts'
import { check, create, remove, set, transaction } from './requests.ts'

const reserveBytes = 100_000
const [tiny, small, large] = [20, 2_000, 20_000].map((length) => new Uint8Array(length)) as [
  Uint8Array,
  Uint8Array,
  Uint8Array,
]

/** Returns a leader whose tree is `overBytes` beyond its budget, and has the ephemeral `/run`. */
function leaderOver(overBytes: number, smallValueRoom = 0, evictingRoom = 1_000) {
  const { leader, session } = withTree()
  leader.write(session, create('/run', { mode: 'ephemeral' }))
  leader.write(session, create('/old', { data: large }))
  const { size, bytes } = leader.replica.tree
  const maxBytes = footprintOf(size, bytes) - overBytes
  const budget = {
    ...unlimitedMemory,
    evictingBytes: maxBytes - evictingRoom,
    maxBytes,
    reserveBytes,
  }
  leader.processor.tick(0, 1_000, { ...budget, smallValueBytes: maxBytes + smallValueRoom })
  return { leader, judge: (...requests: TreeRequest[]) => leader.judge(session, ...requests) }
}

/** How far the tree is beyond the budget: below the mark of evicting maps, above it, full, in the reserve, beyond it. */
const levels = [-1_001, -1_000, 0, reserveBytes / 2, reserveBytes]

test.each<[string, TreeRequest, number]>([
  ['a batch that can evict', transaction(set('/a'), check('/a'), create('/k', { data: tiny })), 1],
  ['a large value', create('/k', { data: large }), 2],
  ['a large overwrite', set('/a', -1, large), 2],
  ['a large ephemeral beside data', transaction(create('/k', { data: large }), check('/run')), 2],
  ['a small batch of a map', transaction(set('/a'), create('/k', { data: tiny })), 2],
  ['the record of a new job', create('/jobs/new', { data: small, parents: true }), 3],
  ['the same over the wire', transaction(create('/jobs'), create('/jobs/new', { data: small })), 3],
  ['the record of a new run', create('/k', { data: small, mode: { ttlMs: 1_000 } }), 4],
  ['a counter that gets longer', set('/a', -1, tiny), 4],
  [
    'the claim of a new run',
    transaction(create('/k', { data: tiny }), create('/k/run', { mode: 'ephemeral' })),
    4,
  ],
  ['the result of a run', transaction(set('/a', -1, large), remove('/run')), 4],
  [
    'a lock with its ancestors',
    create('/locks/a/b', { mode: 'ephemeral', parents: true, data: tiny }),
    5,
  ],
  [
    'a batch that evicts more than it adds',
    transaction(set('/a'), check('/a'), remove('/old'), create('/k', { data: small })),
    5,
  ],
  ['an overwrite of the same size', set('/old', -1, large), 5],
  ['a delete', remove('/old'), 5],
])('%s', (_name, request, passedCount) => {
  const passes = levels.map((over) => !leaderOver(over).judge(request).join().startsWith('LIMIT'))

  expect(passes).toEqual(levels.map((_, at) => at < passedCount))
})

test('D4: a refused request changes nothing, and one that fails anyway gets its own error', () => {
  const { judge } = leaderOver(0)

  expect(
    judge(
      transaction(remove('/run'), create('/k', { data: large }), check('/a')),
      create('/p/q', { data: large, parents: true }),
      create('/old', { data: large }),
      set('/a', 99, large),
      remove('/p'),
      remove('/k'),
      remove('/run'),
    ),
  ).toEqual([
    'LIMIT_EXCEEDED /k at 1',
    'LIMIT_EXCEEDED /p/q',
    'NODE_EXISTS /old',
    'BAD_VERSION /a',
    'NO_NODE /p',
    'NO_NODE /k',
    'delete /run',
  ])
})

test('the adds of a queue stop after a full cache, and before a map, whatever room small values have', () => {
  const adds = transaction(check('/a'), check('/a', 0), set('/a'), create('/k', { data: tiny }))
  const passes = (over: number): boolean =>
    !leaderOver(over, 50_000).judge(adds).join().startsWith('LIMIT')

  expect([-1_000, -501, -500, 0].map(passes)).toEqual([true, true, false, false])
})

test('if a cache can fill the whole budget, a queue gets half of the room for small values', () => {
  const adds = transaction(check('/a'), check('/a', 0), set('/a'), create('/k', { data: tiny }))
  const passes = (over: number): boolean =>
    !leaderOver(over, 4_000, 0).judge(adds).join().startsWith('LIMIT')

  expect([0, 1_999, 2_000].map(passes)).toEqual([true, true, false])
})

test('an outstanding delete makes room at once', () => {
  const { judge } = leaderOver(0)
  const add = create('/k', { data: large })

  expect(judge(add, remove('/old'), add)).toEqual(['LIMIT_EXCEEDED /k', 'delete /old', 'create /k'])
})

test('small values use the room that is measured for them, and no more', () => {
  const { judge } = leaderOver(0, 3_000)
  const batches = [large, small, small, small].map((data, at) =>
    transaction(set('/a'), create(`/k${at}`, { data })),
  )

  expect(judge(...batches).map((one) => one.startsWith('LIMIT'))).toEqual([
    true,
    false,
    false,
    true,
  ])
})

test('an offer to evict a small part of the data is declined, and a refusal says so', () => {
  const judged = (bytes: string, room: number): string =>
    leaderOver(0, room)
      .judge(
        transaction(
          set('/a', -1, Buffer.from(bytes)),
          check('/a'),
          set('/a'),
          create('/k', { data: large }),
        ),
      )
      .join()

  expect(judged('5000', 100)).toBe('LIMIT_EXCEEDED /k at 3')
  expect(judged('500', 100)).not.toContain('LIMIT')
  expect(judged('500', 0)).toBe('LIMIT_EXCEEDED /a')
})
