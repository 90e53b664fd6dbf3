/** Limits for requests that visit many znodes. */
import { describe, expect, test } from 'vitest'
import { makeZxid, noSession, quotaPaths, Replica, type Txn } from '../../src/internal.ts'
import { LoneLeader } from '../leader/lone-leader.ts'
import { create, remove, transaction } from '../leader/requests.ts'

/** Returns a replica with `/a` and `count` znodes below it. */
function replicaWith(count: number): Replica {
  const replica = Replica.empty()
  const znode = { data: null, ephemeralOwner: noSession, reap: 0, acl: null } as const
  const at = makeZxid(1, 1)
  replica.tree.apply({ type: 'create', path: '/a', parentCreateCount: 1, ...znode }, at, 1)
  for (let index = 1; index <= count; index += 1) {
    const path = `/a/${String(index)}`
    replica.tree.apply({ type: 'create', path, parentCreateCount: index, ...znode }, at, 1)
  }
  return replica
}

function codesOf(txns: readonly Txn[] | null): string[] {
  return (txns ?? []).map((txn) => (txn.type === 'refuse' ? txn.code : txn.type))
}

describe('requests that visit many znodes', () => {
  test('are handled in several steps', () => {
    const leader = new LoneLeader({ maxTxnBytes: 1_000_000 }, replicaWith(40_000))
    const session = leader.session()
    const asked = Array.from({ length: 5 }, () => remove('/a', { recursive: true }))
    leader.processor.tick(1, 1_001)
    leader.send(session, ...asked, create('/b'))

    const steps: string[][] = []
    while (leader.processor.waitingCount > 0) {
      steps.push(codesOf(leader.draftAll()))
      expect(leader.processor.hasDeferredRequests).toBe(leader.processor.waitingCount > 0)
      leader.processor.tick(1, 1_001)
    }

    const refused = 'LIMIT_EXCEEDED'
    expect(steps).toEqual([
      [refused, refused, refused],
      [refused, refused, 'create'],
    ])
  })

  test('a transaction that visits a large subtree too often is refused, and changes nothing', () => {
    const leader = new LoneLeader({}, replicaWith(1_000))
    const session = leader.session()
    const { limits, stats } = quotaPaths('/a')
    leader.write(session, create(limits, { parents: true }))
    const again = Array.from({ length: 2_000 }, () => [create(stats), remove(stats)]).flat()

    expect(codesOf(leader.write(session, transaction(...again.slice(0, 100))))).toEqual([
      'transaction',
    ])
    leader.processor.tick(1, 1_001)
    const [refusal] = leader.write(session, transaction(...again))

    expect(refusal).toMatchObject({
      type: 'refuse',
      code: 'LIMIT_EXCEEDED',
      limit: 'maxOperations',
    })
    expect(leader.replica.tree.get(stats)).toBeUndefined()
  })
})
