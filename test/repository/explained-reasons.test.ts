/** What the package `conclave` tells an application about the core's reasons. waits.long.test.ts has those of Zab. */
import { expect, test } from 'vitest'
import { explainedReason } from '../../packages/conclave/src/peer/monitoring/explained-reason.ts'
import { reasonOfBlocker } from '../../packages/core/src/formation/archive/support/reasons.ts'
import { reasonOf } from '../../packages/core/src/formation/support/reasons.ts'
import type { Reason } from '../../packages/core/src/step/reason.ts'

const url = 's3://bucket/shop'

const explained = ({ reason, routineStep }: Reason): string =>
  explainedReason({ reason, routineStep: routineStep ?? undefined, discoveryFailure: undefined })

test.each([
  { ...reasonOf({ type: 'awaiting-lookup' }), meaning: 'starting' },
  { ...reasonOf({ type: 'awaiting-stable-voters' }), meaning: 'joining the others' },
  { ...reasonOfBlocker({ type: 'reading' }, url), meaning: 'starting' },
  { ...reasonOfBlocker({ type: 'opening' }, url), meaning: 'starting' },
  { ...reasonOfBlocker({ type: 'restoring' }, url), meaning: 'loading the data' },
])('$reason means that the replica is $meaning', ({ meaning, ...reason }) => {
  expect(explained(reason)).toContain(`this replica is ${meaning}`)
})

test('a reason that needs an operator is not called normal', () => {
  const blocked = reasonOfBlocker({ type: 'head-missing' }, url)

  expect(explained(blocked)).toBe(blocked.reason)
})
