/** Mutants of the shortcuts that make locks and reads fast: early commits, watches between writes, and shared quorum rounds. */
import { failing, scenario, swarm, type Edit, type Mutant } from '../mutant.ts'

const leading = 'packages/core/src/zab/leading.ts'
const router = 'packages/core/src/peer/request-router.ts'
const anyEpoch = { file: leading, from: 'else if (message.epoch === this.epoch)', to: 'else' }
const confirmsAlone = 'round > 0 && quorum.includes([id, peer])'
const broadcast = 'packages/core/src/zab/broadcast.ts'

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
      from: 'const durable = this.#positions.get(id) ?? 0',
      to: 'const durable = this.#state.history.end.last',
    },
    swarm(),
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
    swarm(),
    ['Z9'],
  ),
  mutant(
    'X352',
    'a follower commits early although it is no quorum together with the leader',
    { file: broadcast, from: '      if (!quorum.includes([id, peer])) continue\n', to: '' },
    swarm(),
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
    swarm(),
    ['C7', 'C8'],
  ),
  mutant(
    'X2100',
    'the read of an observer is answered without a round',
    { file: leading, from: confirmsAlone, to: `(${confirmsAlone} || !quorum.voters.has(peer))` },
    swarm(),
    ['C7', 'C8'],
  ),
  mutant(
    'X2101',
    'the read of one follower of five is answered without a round',
    { file: leading, from: confirmsAlone, to: 'round > 0 && quorum.voters.has(peer)' },
    swarm(),
    ['C7', 'C8'],
  ),
  mutant(
    'X2102a',
    'a request from an earlier epoch is answered without a round',
    anyEpoch,
    failing('packages/core/test/zab/leading', 'C7: is answered only for the leader'),
  ),
  {
    id: 'X2102b',
    bug: 'the same, and followers send such requests',
    origin: '',
    expects: ['C8'],
    edits: [anyEpoch, { file: router, from: 'epoch: upstream.epoch, sync', to: 'epoch: 1, sync' }],
    found: scenario('lost-leaders'),
    mask: 'a follower names its present epoch, and its earlier requests end with their link',
  },
  mutant(
    'X2103',
    'a paused leader answers a follower that confirms its own read',
    {
      file: router,
      from: 'isConfirmed && !this.#holdsReads',
      to: 'isConfirmed',
    },
    failing('packages/core/test/host/quorum-reads', 'U1: a paused leader holds back'),
  ),
  mutant(
    'X354',
    'a new owner begins before its values and caches have taken in their queued changes',
    {
      file: 'packages/recipes/src/support/ownership/znode-view.ts',
      from: ' || this.#following.isAwaited === false',
      to: '',
    },
    failing('packages/recipes/test/lock/next-owner', 'taken in a backlog of changes'),
  ),
  mutant(
    'X355',
    'a new owner begins while a value is being read again',
    {
      file: 'packages/recipes/src/support/ownership/znode-view.ts',
      from: 'this.#following === undefined || this.#following.isAwaited',
      to: 'this.#following?.isAwaited',
    },
    failing(
      'packages/recipes/test/lock/next-owner',
      'begins only when the values of its new session',
    ),
  ),
  mutant(
    'X359',
    'a connection that has ended sets a watch before its last write',
    {
      file: 'packages/core/src/host/hosting.ts',
      from: '        this.sessions.forgetReads(session)\n',
      to: '',
    },
    failing('packages/core/test/host/reads-before', 'a connection that has ended sets no watch'),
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
      'packages/conclave/test/zookeeper/zookeeper-order',
      'a watch between writes sees exactly',
    ),
  ),
  mutant(
    'X361',
    'a sync shares a quorum round that has begun before it was received',
    {
      file: 'packages/zookeeper/src/endpoint/open-requests.ts',
      from: 'Math.max(this.#syncedUpTo, request.coversUpTo)',
      to: 'this.#receivedCount',
    },
    failing('test/simulated/recipes/shared-rounds', 'the rest of a round'),
  ),
]
