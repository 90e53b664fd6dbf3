import { describe, expect, test } from 'vitest'
import type { Page } from '@conclave/core/internal'
import { SyncTarget } from '../../src/invariants/zab/z13-sync-target.ts'
import { chain, idleTxn, pageAt } from '../pages.ts'
import { logOf, peer, step, SyntheticRun, view } from './observed.ts'

const [first, second, third] = chain('1:1', '1:2', '1:3') as [Page, Page, Page]
/** Another page that ends at the same zxid as `second`. */
const fork = pageAt('1:2', first, [idleTxn(99)])

describe('Z13', () => {
  /** Checks a learner's ACK-LD. Its leader has three pages, the last since it sent NEWLEADER. */
  function join(...pages: readonly Page[]): void {
    const leader = peer(1, { appended: logOf(first, second, third) })
    leader.appended.apply({ type: 'accepted-epoch', epoch: 2, leader: 1 })
    leader.appended.apply({ type: 'current-epoch', epoch: 2 })
    const invariant = new SyncTarget(new SyntheticRun().add(leader))
    invariant.onStep(step(leader, view({ lastLogged: second.last }), view()))
    invariant.onSend(leader, 2, { type: 'new-leader', epoch: 2, end: second.last })

    const learner = peer(2, { durable: logOf(...pages) })
    invariant.onSend(learner, 1, { type: 'ack-new-leader', epoch: 2, upTo: second.last })
  }

  test('accepts a learner with the history at NEWLEADER, or more of it', () => {
    expect(() => join(first, second)).not.toThrow()
    expect(() => join(first, second, third)).not.toThrow()
  })

  test('ZOOKEEPER-3701: finds a learner that joins with a page that its leader does not have', () => {
    expect(() => join(first, fork)).toThrow(/^Z13:.* does not have/)
  })

  test('finds a learner that joins without a page that its leader has', () => {
    expect(() => join(first)).toThrow(/^Z13:.* without 1:2/)
  })
})
