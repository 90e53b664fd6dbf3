/** Mutants of what lets a recovery finish: beside probes, stops and dead pods, on a starved machine, and in topics. */
import { failing, type Mutant } from '../mutant.ts'

const formation = 'packages/core/src/formation'
const deadline = 'packages/core/src/zab/silence-deadline.ts'
const topic = 'packages/recipes/src/topic'
const interruptions = 'test/simulated/formation/recovery/interruptions'
const restarts = 'test/simulated/formation/recovery/restarts'
const starvation = 'test/simulated/formation/starvation'
const lostWrites = 'packages/conclave/test/backup/lost-writes'

export const interruptionMutants: readonly Mutant[] = [
  {
    id: 'X800',
    bug: 'a manual recovery waits for dead pods',
    origin: '',
    expects: ['F16'],
    edits: [
      {
        file: `${formation}/recovery/vote-clearance.ts`,
        from: 'isManuallyRecovered = isManualSeed(own.configuration)',
        to: 'isManuallyRecovered = isManualSeed(null)',
      },
    ],
    found: failing(interruptions, 'the seed serves although'),
  },
  {
    id: 'X801',
    bug: 'an automatic recovery counts as a manual one',
    origin: '',
    expects: ['F16'],
    edits: [
      {
        file: `${formation}/recovery/manual.ts`,
        from: "isManual ? manualSuffix : ''",
        to: 'manualSuffix',
      },
    ],
    found: failing(interruptions, 'has no such right'),
  },
  {
    id: 'X802',
    bug: 'the restart of an empty replica resets the hold',
    origin: '',
    expects: ['F14'],
    edits: [
      {
        file: `${formation}/recovery/hold.ts`,
        from: 'replicas.filter((one) => !isEmpty(one))',
        to: 'replicas',
      },
    ],
    found: failing(interruptions, 'restarts by a liveness probe'),
  },
  {
    id: 'X803',
    bug: 'an empty replica in its restart backoff does not count',
    origin: '',
    expects: ['F14'],
    edits: [
      {
        file: `${formation}/recovery/plan.ts`,
        from: 'replicas.length + restartingCount',
        to: 'replicas.length',
      },
    ],
    found: failing(interruptions, 'need not run at the same time'),
  },
  {
    id: 'X804',
    bug: 'the silent address of an empty replica resets the hold',
    origin: '',
    expects: ['F14'],
    edits: [
      {
        file: `${formation}/recovery/absences.ts`,
        from: 'if (isKnownEmpty) delay',
        to: 'if (isKnownEmpty) reset',
      },
    ],
    found: failing(interruptions, 'their replacement by other empty'),
  },
  {
    id: 'X805',
    bug: 'an empty replica that is cut off counts as restarting',
    origin: '',
    expects: ['F14'],
    edits: [
      {
        file: `${formation}/recovery/absences.ts`,
        from: 'isVacant && (isKnownEmpty || isThisPeerEmpty)',
        to: 'isKnownEmpty || isThisPeerEmpty',
      },
    ],
    found: failing(interruptions, 'one that is cut off'),
  },
  {
    id: 'X806',
    bug: 'an unknown address that is unlisted does not reset the hold',
    origin: '',
    expects: ['F14'],
    edits: [
      {
        file: `${formation}/recovery/absences.ts`,
        from: 'this.#unknown = unknown',
        to: 'this.#unknown = []',
      },
    ],
    found: failing(interruptions, 'listed for a while'),
  },
  {
    id: 'X807',
    bug: 'members wait for a former member after a brief stop',
    origin: '',
    expects: ['F16'],
    edits: [
      {
        file: `${formation}/recovery/automatic.ts`,
        from: 'stoppedMs < briefStopMs',
        to: 'stoppedMs < 0',
      },
    ],
    found: failing(interruptions, 'they do not wait for the silent'),
  },
  {
    id: 'X808',
    bug: 'members ignore a former member after any stop',
    origin: '',
    expects: ['F16'],
    edits: [
      {
        file: `${formation}/recovery/vote-clearance.ts`,
        from: 'isMember || !followsBriefStop',
        to: 'isMember',
      },
    ],
    found: failing(interruptions, 'after a longer stop'),
  },
  {
    id: 'X809',
    bug: 'members ignore a silent member after a brief stop',
    origin: '',
    expects: ['F16'],
    edits: [
      {
        file: `${formation}/recovery/vote-clearance.ts`,
        from: 'isMember || !followsBriefStop',
        to: '!followsBriefStop',
      },
    ],
    found: failing(interruptions, 'they wait for a silent member'),
  },
  {
    id: 'X810',
    bug: 'the last copy leaves during the hold',
    origin: '',
    expects: ['F19'],
    edits: [
      {
        file: `${formation}/formation.ts`,
        from: '&& departure.extend(nowMs)',
        to: '&& !departure.extend(nowMs)',
      },
    ],
    found: failing(interruptions, 'it recovers and hands over'),
  },
  {
    id: 'X811',
    bug: 'the last copy waits beyond its deadline',
    origin: '',
    expects: ['F19'],
    edits: [
      {
        file: `${formation}/recovery/hold.ts`,
        from: 'isUrgent ? closingHoldMs : recoveryHoldMs',
        to: 'recoveryHoldMs',
      },
    ],
    found: failing(interruptions, 'it recovers and hands over'),
  },
  {
    id: 'X812',
    bug: 'a seed leaves before it has met the empty replicas',
    origin: '',
    expects: ['F19'],
    edits: [
      {
        file: `${formation}/recovery/automatic.ts`,
        from: 'isSeed(own.configuration)',
        to: 'isSeed(null)',
      },
    ],
    found: failing(interruptions, 'it recovers and hands over'),
  },
  {
    id: 'X813',
    bug: 'two closing survivors rely on each other',
    origin: '',
    expects: ['F19'],
    edits: [
      {
        file: `${formation}/recovery/automatic.ts`,
        from: ' && one.atMs > closingMs + fullStopMs',
        to: '',
      },
    ],
    found: failing(interruptions, 'two survivors'),
  },
  {
    id: 'X814',
    bug: 'the last copy does not wait for the end of the sessions',
    origin: '',
    expects: ['F19'],
    edits: [
      {
        file: `${formation}/recovery/hold.ts`,
        from: '?.hasOwnerEnded === true ? 0 : leftMs',
        to: '?.hasOwnerEnded === true ? 0 : leftMs',
      },
    ],
    found: failing(interruptions, 'before the longest session'),
  },
  {
    id: 'X815',
    bug: 'a peer keeps its vote until a successor is introduced',
    origin: '',
    expects: ['F16'],
    edits: [
      {
        file: `${formation}/recovery/automatic.ts`,
        from: 'own.leader === 0 && possibleServicePeers',
        to: 'own.leader < 0 && possibleServicePeers',
      },
    ],
    found: failing(restarts, 'resigns at the first probe'),
  },
  {
    id: 'X816',
    bug: 'a starved peer does not back off',
    origin: '',
    expects: [],
    edits: [{ file: deadline, from: 'lateMs > this.#ms / 3', to: 'lateMs === Infinity' }],
    found: failing(starvation, 'a starved rollout'),
  },
  {
    id: 'X817',
    bug: 'elections that time out do not back off',
    origin: '',
    expects: [],
    edits: [{ file: deadline, from: 'begunMs >= this.#minMs', to: 'begunMs < 0' }],
    found: failing(starvation, 'on slow connections'),
  },
  {
    id: 'X818',
    bug: 'the deadline never shrinks again',
    origin: '',
    expects: [],
    edits: [{ file: deadline, from: 'calmMs = 10_000', to: 'calmMs = Infinity' }],
    found: failing(starvation, 'quick again'),
  },
  {
    id: 'X819',
    bug: 'an explicit deadline backs off',
    origin: '',
    expects: [],
    edits: [{ file: deadline, from: 'maxMs = minMs', to: 'maxMs = 4 * minMs' }],
    found: failing(starvation, 'an explicit'),
  },
  {
    id: 'X820',
    bug: 'a topic reuses the offsets of lost messages',
    origin: '',
    expects: [],
    edits: [{ file: `${topic}/skips.ts`, from: '>= epochsSkippedByRecovery', to: '>= Infinity' }],
    found: failing(lostWrites, 'lost writes gives a gap'),
  },
  {
    id: 'X821',
    bug: 'an offset within a lost batch gives no gap',
    origin: '',
    expects: [],
    edits: [
      {
        file: `${topic}/read-on.ts`,
        from: 'batch === count && index > 0',
        to: 'batch === count && index < 0',
      },
    ],
    found: failing(lostWrites, 'lost writes gives a gap'),
  },
  {
    id: 'X822',
    bug: 'a first bootstrap ignores a peer with data that is not introduced yet',
    origin: '',
    expects: [],
    edits: [
      {
        file: `${formation}/membership/search.ts`,
        from: ' || awaitsIntroduction(discovered, nowMs)',
        to: '',
      },
    ],
    found: failing(interruptions, 'their probes prevent a first bootstrap'),
  },
  {
    id: 'X823',
    bug: 'a bootstrap after the hold ignores a peer with data that is not introduced yet',
    origin: '',
    expects: [],
    edits: [
      {
        file: `${formation}/recovery/automatic.ts`,
        from: 'if (awaitsIntroduction(discovered, state.nowMs)) return null',
        to: '',
      },
    ],
    found: failing(interruptions, 'their probes prevent a bootstrap after the hold'),
  },
  {
    id: 'X824',
    bug: 'the last copy relies on a corrupt store',
    origin: '',
    expects: [],
    edits: [
      {
        file: `${formation}/recovery/automatic.ts`,
        from: ' && healing?.isDamaged !== true',
        to: '',
      },
      {
        file: `${formation}/recovery/automatic.ts`,
        from: ' && compareData(one, own) >= 0',
        to: '',
      },
    ],
    found: failing(interruptions, 'does not rely on a replica whose store is corrupt'),
  },
]
