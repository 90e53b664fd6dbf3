/** A mutant for each assertion of formation. Only that assertion's message counts as a kill. */
import { failing, type InTests, type Mutant } from '../mutant.ts'

type Row = readonly [assertion: string, bug: string, file: string, from: string, to: string]

const inScenario = (suite: string, test: string): InTests =>
  failing(`test/simulated/formation/registry/${suite}`, test)

const ofRules: readonly (readonly [...Row, found: InTests])[] = [
  [
    'B3: a head in use is claimed only after the hold',
    'a claim comes 15 s early',
    'archive/ownership/claim',
    'if (overMs < 0) return',
    'if (overMs < -15_000) return',
    inScenario('owners', 'pause before a new one'),
  ],
  [
    "B3: a head is claimed only after its owner's sessions",
    'a closed head is claimed at once',
    'archive/ownership/claim',
    '=== 0) return sessionsMs',
    '=== 0) return 0',
    inScenario('waits', 'leaves the service'),
  ],
  [
    'U1: a leader serves only under a lease',
    'a lease that has expired is held',
    'archive/ownership/lease',
    'return this.leftMs > 0 &&',
    'return this.leftMs >= 0 &&',
    inScenario('lease', 'and say why'),
  ],
  [
    'U1: the lease covers every session',
    'only an expired lease pauses a leader',
    'archive/ownership/pauses',
    'lease?.isHeld === false',
    'lease?.leftMs === 0',
    inScenario('lease', 'begins after the cut'),
  ],
]

/** Any start of a peer finds these. */
const ofTimes: readonly Row[] = [
  [
    'U1: a lease ends before a claimant waits for the sessions',
    'the lease has no margin',
    'archive/support/timing',
    'leaseMs = 18_000',
    'leaseMs = 20_000',
  ],
  [
    'U1: a lease outlasts a renewal that fails',
    'a retry comes after the lease',
    'archive/support/timing',
    'retryMs = 5_000',
    'retryMs = 8_000',
  ],
  [
    'B3: a claimant waits longer than a session lasts',
    'sessions have no margin',
    'support/timing',
    'sessionMarginMs = 2_000',
    'sessionMarginMs = 0',
  ],
  [
    'B3: only an outage keeps an owner silent for a hold',
    'failures of 20 s are no outage',
    'archive/support/timing',
    'outageMs = 10_000',
    'outageMs = 20_000',
  ],
  [
    'B9: a peer that polls the head does not count as paused',
    'each poll begins the hold again',
    'archive/support/timing',
    'maxPollGapMs = 15_000',
    'maxPollGapMs = 2_000',
  ],
  [
    'B3: an owner can renew the head between a failure and a claim',
    'a claim follows a failure after one poll',
    'archive/support/timing',
    'afterFailureMs = renewMs',
    'afterFailureMs = pollMs',
  ],
  [
    'U4: an address stays listed between two lookups',
    'a sparing peer forgets its listing',
    'support/timing',
    'sparing: 9_000',
    'sparing: 10_000',
  ],
  [
    'F16: a brief stop is shorter than every hold',
    'the usual hold is the shorter one',
    'support/timing',
    'recoveryHoldMs = 30_000',
    'recoveryHoldMs = 15_000',
  ],
  [
    'F19: the hold of a closing replica ends before its deadline',
    'a closing replica holds until it is killed',
    'support/timing',
    'closingHoldMs = 20_000',
    'closingHoldMs = 28_000',
  ],
]

const anyStart = inScenario('lease', 'machine has slept')

export const assertionMutants = [
  ...ofRules,
  ...ofTimes.map((row) => [...row, anyStart] as const),
].map(([assertion, bug, file, from, to, found], index): Mutant => ({
  id: `X${1750 + index}`,
  bug,
  origin: '',
  expects: assertion.split(':', 1),
  edits: [{ file: `packages/core/src/formation/${file}.ts`, from, to }],
  found: { ...found, error: assertion },
}))
