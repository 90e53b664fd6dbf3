/** Mutants of the shortcuts that make locks fast: early commits, hand-overs within a session, watches between writes. */
import { failing, swarm, type Edit, type Mutant } from '../mutant.ts'

const broadcast = 'packages/core/src/zab/broadcast.ts'
const succession = 'packages/recipes/src/lock/succession.ts'
const heldLock = 'packages/recipes/src/lock/held-lock.ts'
const handOverTests = 'packages/recipes/test/hand-over.test.ts'

function mutant(
  id: string,
  bug: string,
  edit: Edit,
  found: Mutant['found'],
  expects: readonly string[] = [],
): Mutant {
  return { id, bug, origin: '', expects, edits: [edit], found }
}

export const shortcutMutants: readonly Mutant[] = [
  mutant(
    'X350',
    'a LEADER-ACK names pages that are not durable at the leader',
    {
      file: broadcast,
      from: 'const upTo = (this.#positions.get(id) ?? 0) as Zxid',
      to: 'const upTo = this.#state.history.end.last',
    },
    swarm(20),
    ['Z9'],
  ),
  mutant(
    'X351',
    'after a LEADER-ACK, a follower commits pages that are not durable in its own log',
    {
      file: 'packages/core/src/zab/following.ts',
      from: 'Math.min(this.#leaderAckedUpTo, this.#state.history.durable.last) as Zxid',
      to: 'this.#leaderAckedUpTo as Zxid',
    },
    swarm(20),
    ['Z9'],
  ),
  mutant(
    'X352',
    'a follower commits early although it is no quorum together with the leader',
    { file: broadcast, from: '      if (!quorum.includes([id, peer])) continue\n', to: '' },
    swarm(20),
    ['Z9'],
  ),
  mutant(
    'X353',
    'a sync misses pages that a follower has committed before its leader',
    {
      file: broadcast,
      from: 'Math.max(this.#state.lastCommitted, this.#leaderAckedUpTo) as Zxid',
      to: 'this.#state.lastCommitted',
    },
    swarm(200),
    ['C7', 'C8'],
  ),
  mutant(
    'X354',
    'a lock is handed over within a session, past a contender of another one',
    {
      file: succession,
      from: 'second.sequence === first.sequence + 1',
      to: 'second.sequence > first.sequence',
    },
    failing('test/simulated/recipes/seeds.test.ts', 'lock keeps its invariant'),
  ),
  mutant(
    'X355',
    'a contender inherits from one that has left a former queue',
    { file: succession, from: ' last.hasEnded ||', to: '' },
    failing(handOverTests, 'nobody inherits from one that has left before'),
  ),
  mutant(
    'X356',
    'a waiter whose znode was deleted inherits the lock',
    { file: succession, from: ' && !ownership.ending.aborted', to: '' },
    failing(handOverTests, 'a waiter whose znode was deleted inherits nothing'),
  ),
  mutant(
    'X357',
    'an owner hands over although a guarded write can be on its way',
    { file: heldLock, from: ' && !this.#isProofKnown', to: '' },
    failing(handOverTests, 'an owner whose proof is known does not hand over'),
  ),
  mutant(
    'X358',
    'the guard of an owner that has handed over holds as long as its znode',
    { file: heldLock, from: 'proof.version + 1', to: 'proof.version' },
    failing(handOverTests, 'the guard of an owner that has handed over fails'),
  ),
  mutant(
    'X359',
    'a connection that has ended sets a watch before its last write',
    {
      file: 'packages/core/src/host/hosting.ts',
      from: '        this.sessions.forgetReads(session)\n',
      to: '',
    },
    failing(
      'packages/core/test/host/reads-before.test.ts',
      'a connection that has ended sets no watch',
    ),
  ),
  mutant(
    'X360',
    'a watch between two writes is set before the first of them',
    {
      file: 'packages/zookeeper/src/endpoint/open-requests.ts',
      from: 'if (this.size === 0 && !isPeerRequest(what)) {',
      to: 'if ((this.size === 0 || opcode === 106) && !isPeerRequest(what)) {',
    },
    failing(
      'packages/conclave/test/zookeeper/zookeeper-order.test.ts',
      'a watch between writes sees exactly',
    ),
  ),
]
