/** Mutants of the rule that a replica with far less memory loses its vote instead of limiting the data (ADR 0060). */
import { failing, type Mutant } from '../mutant.ts'

const room = 'packages/core/src/formation/membership/memory-room.ts'
const policy = 'packages/core/src/formation/membership/policy.ts'
const scenarios = 'test/simulated/formation/registry/memory'

type Row = readonly [bug: string, file: string, from: string, to: string, found: Mutant['found']]

const rows: readonly Row[] = [
  [
    'a follower without room keeps its vote in a pair',
    policy,
    '  plan.endUndersizedPair()\n',
    '',
    failing(scenarios, 'loses its vote in a pair'),
  ],
  [
    'a larger script may fill the leader beyond its memory',
    room,
    ' || member.id === this.#state.id',
    '',
    failing(scenarios, 'limits the data if it leads'),
  ],
  [
    'a replica without room gets no vote even from the last voter',
    policy,
    ' && configuration.members.some(stays)',
    '',
    failing(scenarios, 'gets the data if the service stops'),
  ],
  [
    'a full replica with the same limit loses its vote',
    room,
    'maxLimitPart = 3 / 4',
    'maxLimitPart = 1',
    failing(scenarios, 'with the same limit'),
  ],
  [
    'a replica votes again as soon as it has room',
    room,
    'nowMs - atMs < stabilizationMs',
    'nowMs === atMs',
    failing(scenarios, 'only after a minute'),
  ],
  [
    'an undersized voter limits the data until it has lost its vote',
    'packages/conclave/src/peer/monitoring/other-peers.ts',
    'voters.filter((id) => id !== undersized)',
    'voters',
    failing('packages/conclave/test/peer/full-memory', 'an undersized voter'),
  ],
]

export const smallReplicaMutants = rows.map(([bug, file, from, to, found], index): Mutant => ({
  id: `X${2600 + index}`,
  bug,
  origin: '',
  expects: [],
  edits: [{ file, from, to }],
  found,
}))
