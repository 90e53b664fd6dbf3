/** Mutants of the shortcuts that make locks and reads fast: early commits, watches between writes, and shared quorum rounds. */
import { scenario, swarm, type Edit, type Mutant } from '../mutant.ts'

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
  return { id, bug, expects, edits: [edit], found }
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
  {
    id: 'X2102b',
    bug: 'the same, and followers send such requests',
    expects: ['C8'],
    edits: [anyEpoch, { file: router, from: 'epoch: upstream.epoch, sync', to: 'epoch: 1, sync' }],
    found: scenario('lost-leaders'),
    mask: 'a follower names its present epoch, and its earlier requests end with their link',
  },
]
