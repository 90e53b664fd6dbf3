/** Mutants of the rules for bad disks and for replicas that return: data given up, a hold cut short, a hang unnoticed. */
import { failing, type Mutant } from '../mutant.ts'

const core = 'packages/core/src'
const disks = 'test/simulated/formation/disks'
const newest = 'test/simulated/formation/recovery/newest-data'
const votes = 'test/simulated/formation/votes'

export const setbackMutants: readonly Mutant[] = [
  {
    id: 'X680',
    bug: 'a replica that had left recovers with the number of those that stayed',
    origin: '',
    expects: ['F14'],
    edits: [
      {
        file: `${core}/formation/recovery/plan.ts`,
        from: 'withData.some(hasReturned) ? Infinity : stayed.length',
        to: 'stayed.length',
      },
    ],
    found: failing(newest, 'they do not recover before the last voter returns'),
  },
  {
    id: 'X681',
    bug: 'a corrupt store keeps the time of the hold',
    origin: '',
    expects: ['F14'],
    edits: [
      {
        file: `${core}/formation/recovery/automatic.ts`,
        from: '(!hasData || state.damaged !== null) &&',
        to: '!hasData &&',
      },
    ],
    found: failing(newest, 'restarts of the corrupt replica'),
  },
  {
    id: 'X682',
    bug: 'only closing replicas shorten their hold',
    origin: '',
    expects: ['F19'],
    edits: [
      {
        file: `${core}/formation/recovery/hold.ts`,
        from: "'actor' in plan && plan.isUrgent",
        to: 'own.isLeaving && someHaveData',
      },
    ],
    found: failing(newest, 'does not leave its data to an older log'),
  },
  {
    id: 'X683',
    bug: 'a closing survivor relies on an older log',
    origin: '',
    expects: ['F19'],
    edits: [
      {
        file: `${core}/formation/recovery/automatic.ts`,
        from: ' && compareData(one, own) >= 0',
        to: '',
      },
    ],
    found: failing(newest, 'does not leave its data to an older log'),
  },
  {
    id: 'X684',
    bug: 'a restart of empty replicas begins their hold again',
    origin: '',
    expects: ['F14'],
    edits: [
      {
        file: `${core}/formation/recovery/hold.ts`,
        from: 'this.#held.msOf(replicas)',
        to: '0',
      },
    ],
    found: failing(newest, 'they add up their time'),
  },
  {
    id: 'X685',
    bug: 'a restart of empty replicas forgets the epoch of the lost ensemble',
    origin: '',
    expects: ['F18'],
    edits: [
      {
        file: `${core}/formation/recovery/automatic.ts`,
        from: 'parts.options.held?.heardEpoch ?? 0',
        to: '0',
      },
    ],
    found: failing(newest, 'they add up their time'),
  },
  {
    id: 'X686',
    bug: 'the time of a hold outlasts an answer with data',
    origin: '',
    expects: ['F14'],
    edits: [
      {
        file: `${core}/formation/recovery/held-time.ts`,
        from: 'if (hasData || mayHaveData',
        to: 'if (mayHaveData',
      },
    ],
    found: failing(newest, 'their time begins again if'),
  },
  {
    id: 'X687',
    bug: 'the time of a hold outlasts an unknown address',
    origin: '',
    expects: ['F14'],
    edits: [{ file: `${core}/formation/recovery/held-time.ts`, from: ' || mayHaveData', to: '' }],
    found: failing(newest, 'their time begins again if'),
  },
  {
    id: 'X688',
    bug: 'the time of a hold outlasts a failed lookup',
    origin: '',
    expects: ['F14'],
    edits: [
      {
        file: `${core}/formation/recovery/held-time.ts`,
        from: ' || lookupProblem !== null',
        to: '',
      },
    ],
    found: failing(newest, 'their time begins again if'),
  },
  {
    id: 'X689',
    bug: 'the time of a hold counts for other replicas',
    origin: '',
    expects: ['F14'],
    edits: [
      {
        file: `${core}/formation/recovery/held-time.ts`,
        from: 'this.#record?.view === viewOf(replicas)',
        to: 'this.#record !== undefined',
      },
    ],
    found: failing(newest, 'one of four is gone'),
  },
  {
    id: 'X690',
    bug: 'a peer votes for a candidate that it will refuse',
    origin: '',
    expects: ['F21'],
    edits: [{ file: `${core}/zab/election.ts`, from: ' && !this.#wouldRefuse(vote)', to: '' }],
    found: failing(votes, 'a stale member is not elected'),
  },
  {
    id: 'X691',
    bug: 'the status counts a voter that needs another quorum',
    origin: '',
    expects: ['F21'],
    edits: [
      {
        file: `${core}/formation/membership/readiness.ts`,
        from: '.includes(electors)',
        to: '.includes(present)',
      },
    ],
    found: failing(votes, 'a stale member is not elected'),
  },
  {
    id: 'X692',
    bug: 'a voter whose disk hangs keeps its vote',
    origin: '',
    expects: ['F12'],
    edits: [
      {
        file: `${core}/formation/membership/policy.ts`,
        from: '} else if (conditionOf(voter).isHung) {',
        to: '} else if (conditionOf(voter).isHung && silenceOf(voter) > 0) {',
      },
    ],
    found: failing(disks, 'moves to an observer'),
  },
  {
    id: 'X693',
    bug: 'a leaving voter counts on one whose disk hangs',
    origin: '',
    expects: ['F10'],
    edits: [
      {
        file: `${core}/formation/membership/policy.ts`,
        from: ' && !isHung',
        to: '',
      },
    ],
    found: failing(disks, 'does not count on it'),
  },
  {
    id: 'X694',
    bug: 'a removed peer whose disk hangs joins again and again',
    origin: '',
    expects: ['F12'],
    edits: [{ file: `${core}/formation/formation.ts`, from: ' && !isDiskHung ?', to: ' ?' }],
    found: failing(disks, 'moves to an observer'),
  },
  {
    id: 'X695',
    bug: 'a slow disk with a backlog counts as hung',
    origin: '',
    expects: ['F20'],
    edits: [
      {
        file: `${core}/zab/state.ts`,
        from: '    this.#syncedSeq = seq\n    this.#diskSilentSinceMs = this.nowMs',
        to: '    this.#syncedSeq = seq',
      },
    ],
    found: failing(disks, 'one follower keeps its vote'),
  },
  {
    id: 'X696',
    bug: 'a former leader whose disk hangs loses its links',
    origin: '',
    expects: ['F20'],
    edits: [
      {
        file: `${core}/zab/election.ts`,
        from: 'this.#state.isDiskHung && nowMs >= this.#nextVoteMs',
        to: 'nowMs < 0',
      },
    ],
    found: failing(disks, 'says so, and is out of service'),
  },
  {
    id: 'X697',
    bug: 'a peer whose disk hangs is out of service although nobody commits',
    origin: '',
    expects: ['F20'],
    edits: [
      {
        file: 'packages/conclave/src/peer/monitoring/hung-disk.ts',
        from: 'if (!isDiskHung) return false',
        to: 'if (status.id !== 0) return isDiskHung',
      },
    ],
    found: failing(disks, 'nobody is out of service'),
  },
  {
    id: 'X698',
    bug: 'the status counts the vote of a corrupt store',
    origin: '',
    expects: ['F21'],
    edits: [
      {
        file: `${core}/formation/membership/readiness.ts`,
        from: '({ isDamaged }) => isDamaged',
        to: '() => false',
      },
    ],
    found: failing(newest, 'counts no vote of a corrupt store'),
  },
  {
    id: 'X699',
    bug: 'recover counts the vote of a corrupt store',
    origin: '',
    expects: ['F21'],
    edits: [
      {
        file: `${core}/formation/recovery/manual.ts`,
        from: ' || other.isDamaged === true',
        to: '',
      },
    ],
    found: failing(newest, 'counts no vote of a corrupt store'),
  },
  {
    id: 'X678',
    bug: 'recover counts a voter that needs another quorum',
    origin: '',
    expects: ['F21'],
    edits: [{ file: `${core}/formation/recovery/manual.ts`, from: ' && !isBlocked', to: '' }],
    found: failing(votes, 'a stale member is not elected'),
  },
  {
    id: 'X679',
    bug: 'a follower whose disk hangs collects pages without a limit',
    origin: '',
    expects: ['F20'],
    edits: [
      {
        file: `${core}/zab/following.ts`,
        from: 'if (isDiskHung && history',
        to: 'if (nowMs < 0 && history',
      },
    ],
    found: failing(disks, 'does not collect pages'),
  },
]
