/** Mutants of the rules for replicas without volumes: a restart too early or with the wrong log, two ensembles, falling tokens. */
import { failing, type Mutant } from '../mutant.ts'

const formation = 'packages/core/src/formation'
const restarts = 'test/simulated/formation/recovery/restarts'

export const healingMutants: readonly Mutant[] = [
  {
    id: 'X401',
    bug: 'a restart does not wait for its 30 s',
    origin: '',
    expects: ['F14'],
    edits: [
      {
        file: `${formation}/recovery/hold.ts`,
        from: 'closingHoldMs : recoveryHoldMs',
        to: 'closingHoldMs : 3_000',
      },
    ],
    found: failing(restarts, 'two of three are lost'),
  },
  {
    id: 'X402',
    bug: 'a restart does not outlast the longest session',
    origin: '',
    expects: ['F14'],
    edits: [
      {
        file: `${formation}/recovery/hold.ts`,
        from: 'return longestMs + sessionMarginMs',
        to: 'return 0',
      },
    ],
    found: failing(restarts, 'the replicas wait until the longest session'),
  },
  {
    id: 'X403',
    bug: 'a restart ignores a listed address that does not answer',
    origin: '',
    expects: ['F14'],
    edits: [
      {
        file: `${formation}/membership/bootstrap.ts`,
        from: 'const mustAnswer = discovered.isInLastLookup(address)',
        to: 'const mustAnswer = discovered.isInLastLookup(address) && own.healing === undefined',
      },
    ],
    found: failing(restarts, 'blocks the restart until it is unlisted'),
  },
  {
    id: 'X404',
    bug: 'a survivor restarts with too few replicas',
    origin: '',
    expects: ['F14'],
    edits: [
      {
        file: `${formation}/recovery/plan.ts`,
        from: 'found < needed',
        to: 'found < 1',
      },
    ],
    found: failing(restarts, 'a survivor that is alone'),
  },
  {
    id: 'X405',
    bug: 'the oldest log continues',
    origin: 'mariadb-operator/mariadb-operator#1701',
    expects: ['F15'],
    edits: [
      {
        file: `${formation}/recovery/plan.ts`,
        from: 'return compareData(b, a) ||',
        to: 'return compareData(a, b) ||',
      },
    ],
    found: failing(restarts, 'the newest log continues'),
  },
  {
    id: 'X406',
    bug: 'empty replicas bootstrap beside a survivor',
    origin: 'hashicorp/raft#122',
    expects: ['F15'],
    edits: [
      {
        file: `${formation}/recovery/plan.ts`,
        from: 'withData.length > 0 ?',
        to: 'withData.length > 1 ?',
      },
    ],
    found: failing(restarts, 'two of three are lost'),
  },
  {
    id: 'X407',
    bug: 'replicas that have seen data bootstrap although the option forbids it',
    origin: '',
    expects: ['F15'],
    edits: [
      {
        file: `${formation}/recovery/plan.ts`,
        from: 'founderCount === 0',
        to: 'founderCount < 0',
      },
    ],
    found: failing(restarts, 'bootstrap=false forbids that'),
  },
  {
    id: 'X408',
    bug: 'files that are set aside do not count as data',
    origin: '',
    expects: ['F15'],
    edits: [
      {
        file: `${formation}/recovery/automatic.ts`,
        from: 'options.hasSetAside === true && !own.hasData',
        to: 'options.hasSetAside === false && !own.hasData',
      },
    ],
    found: failing(restarts, 'files that are set aside continue'),
  },
  {
    id: 'X409',
    bug: 'the last replicas without volumes trust DNS that no successor comes',
    origin: '',
    expects: ['F11'],
    edits: [
      {
        file: `${formation}/membership/reconciler.ts`,
        from: 'this.#parts.volumes === false',
        to: 'this.#parts.volumes === true',
      },
    ],
    found: failing(restarts, 'wait for a successor that is listed 12 s later'),
  },
  {
    id: 'X410',
    bug: 'a replica that starts with data votes at once',
    origin: '',
    expects: ['F16'],
    edits: [
      {
        file: `${formation}/recovery/automatic.ts`,
        from: 'this.#abstention = parts.state.isBound',
        to: 'this.#abstention = parts.state.id > 0',
      },
    ],
    found: failing(restarts, 'a majority that returns behind a partition'),
  },
  {
    id: 'X411',
    bug: 'a running member does not let a restarted one vote',
    origin: '',
    expects: ['F16'],
    edits: [
      {
        file: `${formation}/recovery/vote-clearance.ts`,
        from: 'if (isVouchedFor) return null',
        to: 'if (isVouchedFor && nowMs < 0) return null',
      },
    ],
    found: failing(restarts, 'a voter that restarts beside a dead node'),
  },
  {
    id: 'X412',
    bug: 'a loser joins before the winner has risen above its epoch',
    origin: '',
    expects: ['F17'],
    edits: [
      {
        file: `${formation}/recovery/automatic.ts`,
        from: 'successor.epoch <= own.epoch',
        to: 'successor.epoch < 0',
      },
    ],
    found: failing(restarts, 'the recovered one wins'),
  },
  {
    id: 'X413',
    bug: "the winner does not end an epoch below the loser's",
    origin: '',
    expects: ['F17'],
    edits: [
      {
        file: `${formation}/recovery/automatic.ts`,
        from: 'if (loserHasReachedEpoch && own.leader !== 0)',
        to: 'if (loserHasReachedEpoch && own.leader < 0)',
      },
    ],
    found: failing(restarts, 'the recovered one wins'),
  },
  {
    id: 'X414',
    bug: 'an ancestor beats the ensemble that was recovered from it',
    origin: '',
    expects: ['F17'],
    edits: [
      {
        file: `${formation}/recovery/lineage.ts`,
        from: 'childIn(ofA) - childIn(ofB)',
        to: 'childIn(ofB) - childIn(ofA)',
      },
    ],
    found: failing(restarts, 'the recovered one wins'),
  },
  {
    id: 'X415',
    bug: 'a recovery skips no epochs',
    origin: '',
    expects: ['F18'],
    edits: [
      {
        file: `${formation}/recovery/automatic.ts`,
        from: 'state.epochFloor + epochsSkippedByRecovery',
        to: 'state.epochFloor + 1',
      },
    ],
    found: failing(restarts, 'two of three are lost'),
  },
  {
    id: 'X416',
    bug: 'a bootstrap follows the fastest clock',
    origin: '',
    expects: ['F18'],
    edits: [
      {
        file: `${formation}/recovery/epochs.ts`,
        from: 'sorted[(sorted.length - 1) >> 1]',
        to: 'sorted.at(-1)',
      },
    ],
    found: failing(restarts, 'a day after a total loss'),
  },
  {
    id: 'X417',
    bug: 'a bootstrap ignores the epochs that were heard of',
    origin: '',
    expects: ['F18'],
    edits: [
      {
        file: `${formation}/recovery/epochs.ts`,
        from: 'heardEpoch === 0 ? 0',
        to: 'heardEpoch >= 0 ? 0',
      },
    ],
    found: failing(restarts, 'they begin again when the survivor is lost too'),
  },
  {
    id: 'X418',
    bug: 'a wrong clock may use up the epochs',
    origin: '',
    expects: ['F18'],
    edits: [
      {
        file: `${formation}/recovery/epochs.ts`,
        from: 'epoch <= maxClockEpoch ? epoch : 0',
        to: 'epoch <= maxClockEpoch ? epoch : maxEpoch',
      },
    ],
    found: failing(restarts, 'a clock in the next century'),
  },
  {
    id: 'X419',
    bug: 'an empty member of a lost successor keeps newcomers from its ancestor',
    origin: '',
    expects: ['F17'],
    edits: [
      {
        file: `${formation}/membership/bootstrap.ts`,
        from: 'own.healing === undefined ? known :',
        to: 'own.healing !== null ? known :',
      },
    ],
    found: failing(restarts, 'empty members of a successor'),
  },
]
