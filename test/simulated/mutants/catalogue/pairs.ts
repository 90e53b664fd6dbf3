/** Mutants of the casting vote. Those that leave out a rule of test/simulated/model/pair.pml begin with its name. */
import { failing, type Mutant } from '../mutant.ts'

type Edit = readonly [file: string, from: string, to: string]
/** With `error`, only that assertion's message counts as a kill. */
type Row = readonly [
  invariant: string,
  bug: string,
  test: string,
  edits: readonly Edit[],
  error?: string,
]

const votes = 'core/src/formation/archive/pair/casting-vote'
const reach = 'core/src/formation/archive/head/reach'
const identity = 'core/src/formation/archive/pair/head-identity'
const tenure = 'core/src/formation/archive/ownership/tenure'
const renewedHead = 'core/src/formation/archive/ownership/renewed-head'
const policy = 'core/src/formation/membership/policy'
const reconciler = 'core/src/formation/membership/reconciler'
const pair = 'core/src/ensemble/pair'

const rows: readonly Row[] = [
  [
    'U12',
    'VOTE_BY_SWAP: a vote counts before the head has it',
    'the first request arrives last',
    [
      [
        votes,
        '    access.write({ ...head',
        '    configurations.hold(vote)\n    access.write({ ...head',
      ],
    ],
  ],
  [
    'U12',
    'ONE_HOLDER: a vote that is given is free',
    'in a partition',
    [[votes, 'given.upTo < wanted.from', 'given.upTo <= wanted.from']],
    'U12: a version has one holder of the casting vote',
  ],
  [
    'U12',
    'RECORD_RISES: a version before the record is free',
    'a later pair has replaced',
    [[votes, 'given.upTo < wanted.from', 'given.upTo < wanted.from || given.from > wanted.upTo']],
  ],
  [
    'U12',
    'RECORD_STAYS: a renewal drops the record',
    'the winner has renewed the head',
    [
      [
        renewedHead,
        '=== ensembleId ? pairing :',
        '=== ensembleId ? { ensembleId, nonce: pairing.nonce } :',
      ],
    ],
  ],
  [
    'U12',
    'BOTH_VERSIONS: a peer asks only for the version in force',
    'the admission of a third',
    [[votes, '(before ?? inForce).version', 'inForce.version']],
  ],
  [
    'U12',
    'ONLY_ITS_VERSIONS: a vote counts in every later pair',
    'in a partition',
    [[pair, 'if (!countsIn(vote, configuration)) return', 'if (!isPair(configuration)) return']],
  ],
  [
    'U12',
    'ONLY_PAIRS: one of three voters continues alone',
    'as one of three',
    [
      [pair, '.length === 2', '.length >= 2'],
      [pair, 'weight: 2', 'weight: 3'],
      [policy, 'this.#voters.length !== 2) return []', 'this.#voters.length < 2) return []'],
      ['conclave/src/peer/monitoring/voter-health', ' + Number(isPair)', ''],
    ],
  ],
  [
    'U13',
    'NEW_NONCE: a new head has the id of the deleted one',
    'an emptied bucket',
    [[renewedHead, 'nonce: random.identifier()', 'nonce: ensembleId']],
  ],
  [
    'U13',
    'ID_HAS_ORIGIN: a copy has the id of the original',
    'restarts on a copy',
    [['conclave/src/peer/start-peer', 'host?.origin ?? originOf(archive)', 'originOf(archive)']],
  ],
  [
    'U13',
    "ALIAS_BY_WRITE: a voter takes its own head for the leader's",
    'restarts on a copy',
    [[votes, 'headIdOf(pairing, options.origin)', "headIdOf(pairing, 'bucket')"]],
  ],
  [
    'U13',
    'ALIAS_IN_OWN_HEAD: a leader trusts an alias that was copied',
    'does not trust the alias',
    [
      [
        identity,
        '(own)) return [own]',
        '(own)) return [own, headIdOf(pairing, pairing.alias?.origin ?? options.origin)]',
      ],
    ],
  ],
  [
    'U14',
    'ONE_LEADER: two leaders of one epoch take turns at the head',
    'no lasting second owner',
    [[tenure, ' || this.#isRivals(head)', '']],
  ],
  [
    'U13',
    'a peer asks a head that its pair does not name',
    'restarts on a copy',
    [[votes, 'this.#isUseful(vote) ? vote : undefined', 'vote']],
    'U13: the pair names this head',
  ],
  [
    'U14',
    'a second owner stays displaced for ever',
    'no lasting second owner',
    [
      [
        'core/src/formation/archive/pair/fork',
        'this.#seen.round ??= zab.nextRound()',
        'zab.nextRound()',
      ],
    ],
  ],
  [
    'U14',
    'a peer asks although the chain is ahead of its log',
    'the winner has uploaded again',
    [[reach, ' || head.last > voter.last', '']],
  ],
  [
    'U13',
    'a follower at another URL writes no alias',
    'at another URL',
    [[identity, 'leads ? {} : this.#forAlias', '{}']],
  ],
  [
    'U12',
    'the follower asks before the leader',
    'in a partition',
    [
      [
        'core/src/formation/archive/support/timing',
        'leader: 250, other: 1_250',
        'leader: 750, other: 250',
      ],
    ],
  ],
  [
    'U12',
    'a leader waits for a follower whose disk hangs',
    'while the disk of the',
    [[votes, 'return isStalled || ', 'return ']],
  ],
  ['U12', 'a spent pair stays', 'in a partition', [[policy, '  plan.endSpentPair()\n', '']]],
  [
    'F12',
    'a voter that has left stays a voter beside two',
    'at once after a rollout',
    [[policy, 'voters.length > 3 ||', 'voters.length > 2 ||']],
  ],
  [
    'F12',
    'a process that stalls gets its vote back at once',
    'come back later',
    [[policy, ' || this.#spares.some(pairing.isDelayed)', '']],
  ],
  [
    'F12',
    'a voter that has lost its vote is no longer missing',
    'the second loss of three',
    [[policy, 'if (silentMs > 0) this.#lost.push', 'if (silentMs < 0) this.#lost.push']],
  ],
  [
    'F12',
    'two replicas vote despite voters=1',
    'with voters=1',
    [[policy, 'length === 0 || voterCount < 2', 'length === 0']],
  ],
  [
    'F10',
    'the second of three that stop together leaves all votes to the third',
    'any two of three that stop together',
    [[reconciler, 'state.nowMs - this.#largerMs < fullStopMs', 'false']],
  ],
  [
    'U12',
    'a head of an earlier epoch gives no vote',
    'has missed their last election',
    [[reach, 'head.epoch > voter.epoch', 'head.epoch !== voter.epoch']],
  ],
  [
    'U12',
    'a leader demotes the follower that holds the vote',
    'a leader that wakes',
    [[policy, "holder !== 'this-peer' ||", 'holder == null ||']],
  ],
  [
    'U12',
    'a request for the vote that hangs gets the usual time limit',
    'for the vote gets no answer',
    [[votes, '? firstAskMs : undefined', '? undefined : undefined']],
  ],
  [
    'F14',
    'the loser holds although the winner has closed the head',
    'the winner has stopped in order',
    [
      [
        'core/src/formation/recovery/hold',
        'hasOwnerEnded === true ? 0 :',
        'hasOwnerEnded === true ? usualMs :',
      ],
    ],
  ],
]

export const pairMutants = rows.map(([invariant, bug, test, edits, error], index): Mutant => ({
  id: `X${1900 + index}`,
  bug,
  origin: '',
  expects: [invariant],
  edits: edits.map(([file, from, to]) => ({ file: `packages/${file}.ts`, from, to })),
  found: {
    ...failing('test/simulated/formation/registry/pair', test),
    ...(error !== undefined && { error }),
  },
}))
