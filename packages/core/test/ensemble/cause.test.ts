import { expect, test } from 'vitest'
import { causeOf, formatCause } from '../../src/ensemble/cause.ts'
import { maxCauseLength } from '../../src/ensemble/configuration.ts'

const read = (cause: string) => causeOf({ ensembleId: 1, version: 2, members: [], cause })

test.each([
  ['peer 2 joins', [], []],
  ['[pair n@a n@b] peer 2 joins', ['n@a', 'n@b'], []],
  ['[missing 3 5] peer 2 joins', [], [3, 5]],
  ['[pair n@a] [missing 3] peer 2 joins', ['n@a'], [3]],
])('the stored cause %j keeps its meaning', (stored, headIds, missing) => {
  const cause = { headIds, missing, text: 'peer 2 joins' }

  expect([read(stored), formatCause(cause)]).toEqual([cause, stored])
})

test('a cause that is too long loses text, and keeps its notes', () => {
  const stored = formatCause({ headIds: ['n@a'], missing: [3], text: 'x'.repeat(maxCauseLength) })

  expect(stored).toHaveLength(maxCauseLength)
  expect(read(stored)).toMatchObject({ headIds: ['n@a'], missing: [3] })
})
