/** The package `conclave` recognizes the core's reasons by their beginnings, so the two texts must agree. */
import { expect, test } from 'vitest'
import { explainedReason } from '../../packages/conclave/src/peer/monitoring/explained-reason.ts'
import { describeBlocker } from '../../packages/core/src/formation/archive/reasons.ts'
import { describeLeadership } from '../../packages/core/src/zab/learner.ts'

const url = 's3://bucket/shop'

test.each([
  [describeLeadership('discovery', []), 'becoming the leader'],
  [describeLeadership('synchronization', [2]), 'becoming the leader'],
  [describeBlocker({ type: 'reading' }, url), 'starting'],
  [describeBlocker({ type: 'opening' }, url), 'starting'],
  [describeBlocker({ type: 'restoring' }, url), 'loading the data'],
])('"%s" means that the replica is %s', (reason, meaning) => {
  const text = explainedReason({ reason, diskFailure: undefined, discoveryFailure: undefined })

  expect(text).toContain(`this replica is ${meaning}`)
})
