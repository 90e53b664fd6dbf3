import { describe, expect, test } from 'vitest'
import type { Txn } from '@conclave/core/internal'
import { Reaping } from '../../src/invariants/state/d6-reaper.ts'
import { zxid } from '../pages.ts'
import { create, createSession, header, unasked } from '../txns.ts'
import { SyntheticRun } from './observed.ts'

describe('D6', () => {
  const reap = (path: string, timeMs = 20): Txn => ({ ...unasked, timeMs, type: 'delete', path })

  /**
   * Returns a run with a persistent /a, an emptied container /c, a container /new that never had a
   * child, and /t with a TTL of 10 ms, set at 5.
   */
  function runWithDue(): SyntheticRun {
    const run = new SyntheticRun()
    run.apply(zxid('1:1'), createSession)
    run.apply(zxid('1:2'), create('/a'))
    run.apply(zxid('1:3'), create('/c', 2, { reap: -1 }))
    run.apply(zxid('1:4'), create('/c/1'))
    run.apply(zxid('1:5'), { ...header, type: 'delete', path: '/c/1' })
    run.apply(zxid('1:6'), create('/new', 3, { reap: -1 }))
    run.apply(zxid('1:7'), create('/t', 4, { reap: 10 }))
    return run
  }

  test.each([reap('/c'), reap('/t', 16)])('accepts a deletion that was due: %j', (txn) => {
    expect(() => new Reaping(runWithDue()).beforeTxn(txn, zxid('1:8'))).not.toThrow()
  })

  test.each<[string, Txn]>([
    ['the deletion of a persistent znode', reap('/a')],
    ['the deletion of a missing znode', reap('/b')],
    ['the deletion of a container that never had a child', reap('/new')],
    ['a deletion before the end of the TTL', reap('/t', 15)],
    ['a set without a request', { ...unasked, type: 'set', path: '/a', data: null, version: 1 }],
    [
      'the deletion of a subtree',
      { ...unasked, type: 'delete-subtree', txns: [{ type: 'delete', path: '/t' }] },
    ],
  ])('finds %s', (_name, txn) => {
    expect(() => new Reaping(runWithDue()).beforeTxn(txn, zxid('1:8'))).toThrow(/^D6:/)
  })

  test('finds the deletion of a container, or a znode with a TTL, that has a child', () => {
    const run = runWithDue()
    run.apply(zxid('1:8'), create('/c/2', 2))
    run.apply(zxid('1:9'), create('/t/1'))

    for (const path of ['/c', '/t']) {
      expect(() => new Reaping(run).beforeTxn(reap(path), zxid('1:10'))).toThrow(/^D6:/)
    }
  })
})
