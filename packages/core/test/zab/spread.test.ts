/** C12 beside peers that know no `SpreadMessage`. test/package/adapters/fresh-sessions.test.ts has whole peers. */
import { expect, test } from 'vitest'
import { Spread } from '../../src/zab/spread.ts'
import { TestEnsemble } from './test-ensemble.ts'
import type { TestPeer } from './test-peer.ts'

/** Returns true if the peer would answer a save now, with links of this version. */
function isSpread({ state, zab }: TestPeer, protocolVersion: number): boolean {
  const spread = new Spread(state, zab)
  for (const peer of state.links) spread.onLinkUp(peer, protocolVersion)
  spread.isWanted = true
  spread.endStep()
  return spread.upTo >= state.lastCommitted
}

test('nobody waits for a learner or a leader of an older version', () => {
  const ensemble = new TestEnsemble(3).start().ready()
  const leader = ensemble.leader()
  const [late, other] = [...ensemble.peers.values()].filter((peer) => peer !== leader)
  late!.slowDisk = true
  ensemble.propose('a')

  expect([isSpread(leader, 8), isSpread(other!, 8)]).toEqual([true, true])
  expect([isSpread(leader, 9), isSpread(other!, 9)]).toEqual([false, false])
})
