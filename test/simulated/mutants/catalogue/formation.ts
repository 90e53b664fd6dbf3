/** One mutant for each invariant of formation and recovery. */
import { failing, type Mutant } from '../mutant.ts'

export const formationMutants: readonly Mutant[] = [
  {
    id: 'X142',
    bug: 'a link counts although its number is bound to another directory',
    expects: ['F1'],
    edits: [
      {
        file: 'packages/core/src/zab/zab.ts',
        from: 'state.id === 0 || state.isImpostor(peer)',
        to: 'state.id === 0',
      },
    ],
    found: failing(
      'test/simulated/formation/numbers',
      'a link under a number of another directory',
    ),
  },
  {
    id: 'X141',
    bug: 'a bootstrap needs every founder',
    origin: 'k3s-io/k3s#1391',
    expects: ['F2'],
    edits: [
      { file: 'packages/core/src/zab/election.ts', from: ' || (isBound && mayFound)', to: '' },
    ],
    found: failing(
      'test/simulated/formation/scenarios',
      'a bootstrap resumes without its first founder',
    ),
  },
  {
    id: 'X136',
    bug: 'a bootstrap does not wait until all peers find the same replicas',
    origin: 'rabbitmq/cluster-operator#662',
    expects: ['F3'],
    edits: [
      {
        file: 'packages/core/src/formation/membership/bootstrap.ts',
        from: 'return dissenter === undefined ? null',
        to: 'return dissenter === undefined || view > 0 ? null',
      },
    ],
    found: failing(
      'test/simulated/formation/scenarios',
      'replicas that find different others wait',
    ),
  },
  {
    id: 'X145',
    bug: 'an observer that is behind gets a vote',
    expects: ['F4'],
    edits: [
      {
        file: 'packages/core/src/formation/membership/policy.ts',
        from: 'else if (isCaughtUp &&',
        to: 'else if (silentMs === 0 &&',
      },
    ],
    found: failing(
      'packages/core/test/formation/policy',
      'gives a vote only to an observer that has caught up',
    ),
  },
  {
    id: 'X147',
    bug: 'a closing voter goes before its departure is committed',
    expects: ['F5'],
    edits: [
      {
        file: 'packages/core/src/formation/membership/departure.ts',
        from: 'this.#untilMs = nowMs + withinMs - reserveMs',
        to: 'this.#untilMs = nowMs',
      },
    ],
    found: failing('test/simulated/formation/scenarios', 'three old replicas stop at once'),
  },
  {
    id: 'X149',
    bug: 'a newcomer is ready as soon as it is synced',
    expects: ['F6'],
    edits: [
      {
        file: 'packages/core/src/formation/formation.ts',
        from: "if (obstacle === null) this.#phase = { type: 'serving' }",
        to: "this.#phase = { type: 'serving' }",
      },
    ],
    found: failing(
      'test/simulated/formation/scenarios',
      'a newcomer is not ready while a voter is silent',
    ),
  },
  {
    id: 'X252',
    bug: 'a stored address introduces whoever answers there',
    expects: ['F9'],
    edits: [
      {
        file: 'packages/core/src/formation/discovery/discovered-peers.ts',
        from: 'if (!isListed) return',
        to: 'if (listedMs === -Infinity) return',
      },
    ],
    found: failing('test/simulated/formation/introductions', 'empty replicas at such an address'),
  },
  {
    id: 'X240',
    bug: 'the voters never shrink',
    expects: ['F10'],
    edits: [
      {
        file: 'packages/core/src/formation/membership/policy.ts',
        from: 'const mayShrink = shrink && staying.length > 0',
        to: 'const mayShrink = shrink && staying.length > 9',
      },
    ],
    found: failing('packages/core/test/formation/policy', 'shrinks after a moment'),
  },
  {
    id: 'X241',
    bug: 'replicas that close together shrink the voters',
    expects: ['F11'],
    edits: [
      {
        file: 'packages/core/src/formation/support/timing.ts',
        from: 'const fullStopMs = 1_000',
        to: 'const fullStopMs = 0',
      },
    ],
    found: failing('test/simulated/formation/votes', 'stopped within a second keep their votes'),
  },
  {
    id: 'X246',
    bug: 'a voter whose address is vacant keeps its vote',
    expects: ['F12'],
    edits: [
      {
        file: 'packages/core/src/formation/support/timing.ts',
        from: 'const deadMs = 1_000',
        to: 'const deadMs = Infinity',
      },
    ],
    found: failing('test/simulated/formation/votes', 'loses its vote within two seconds'),
  },
  {
    id: 'X257',
    bug: 'a peer forgets that its ensemble was replaced',
    expects: ['F13'],
    edits: [
      {
        file: 'packages/core/src/formation/formation.ts',
        from: "this.#mark('isSuperseded')",
        to: "this.#mark('hasSeenData')",
      },
    ],
    found: failing('packages/conclave/test/discovery/recover', 'stays stopped'),
  },
  {
    id: 'X401',
    bug: 'a restart does not wait for its 30 s',
    expects: ['F14'],
    edits: [
      {
        file: 'packages/core/src/formation/recovery/hold.ts',
        from: 'closingHoldMs : recoveryHoldMs',
        to: 'closingHoldMs : 3_000',
      },
    ],
    found: failing('test/simulated/formation/recovery/restarts', 'two of three are lost'),
  },
  {
    id: 'X405',
    bug: 'the oldest log continues',
    origin: 'mariadb-operator/mariadb-operator#1701',
    expects: ['F15'],
    edits: [
      {
        file: 'packages/core/src/formation/recovery/plan.ts',
        from: 'return compareData(b, a) ||',
        to: 'return compareData(a, b) ||',
      },
    ],
    found: failing('test/simulated/formation/recovery/restarts', 'the newest log continues'),
  },
  {
    id: 'X410',
    bug: 'a voter does not resign for a successor',
    expects: ['F16'],
    edits: [
      {
        file: 'packages/core/src/formation/recovery/automatic.ts',
        from: 'if (isBeaten || ',
        to: 'if (',
      },
    ],
    found: failing(
      'test/simulated/formation/recovery/restarts',
      'resigns when a successor answers',
    ),
  },
  {
    id: 'X412',
    bug: 'a loser joins before the winner has risen above its epoch',
    expects: ['F17'],
    edits: [
      {
        file: 'packages/core/src/formation/recovery/automatic.ts',
        from: 'successor.epoch <= own.epoch',
        to: 'successor.epoch < 0',
      },
    ],
    found: failing('test/simulated/formation/recovery/restarts', 'the recovered one wins'),
  },
  {
    id: 'X415',
    bug: 'a bootstrap ignores the clock',
    expects: ['F18'],
    edits: [
      {
        file: 'packages/core/src/formation/recovery/epochs.ts',
        from: 'Math.max(median, ',
        to: 'Math.max(median * 0, ',
      },
    ],
    found: failing('test/simulated/formation/recovery/restarts', 'a day after a total loss'),
  },
  {
    id: 'X810',
    bug: 'the last copy leaves during the hold',
    expects: ['F19'],
    edits: [
      {
        file: 'packages/core/src/formation/formation.ts',
        from: '&& departure.extend(nowMs)',
        to: '&& !departure.extend(nowMs)',
      },
    ],
    found: failing(
      'test/simulated/formation/recovery/interruptions',
      'it recovers within its deadline',
    ),
  },
  {
    id: 'X695',
    bug: 'a slow disk with a backlog counts as hung',
    expects: ['F20'],
    edits: [
      {
        file: 'packages/core/src/zab/state.ts',
        from: '    this.#syncedSeq = seq\n    this.#diskSilentSinceMs = this.nowMs',
        to: '    this.#syncedSeq = seq',
      },
    ],
    found: failing('test/simulated/formation/disks', 'one follower keeps its vote'),
  },
  {
    id: 'X690',
    bug: 'a peer votes for a candidate that it will refuse',
    expects: ['F21'],
    edits: [
      { file: 'packages/core/src/zab/election.ts', from: ' && !this.#wouldRefuse(vote)', to: '' },
    ],
    found: failing('test/simulated/formation/votes', 'a stale member is not elected'),
  },
]
