/** Mutants of the rules of the option `backup`. */
import { posix } from 'node:path'
import { failing, type Mutant } from '../mutant.ts'

const folder = 'packages/core/src/formation/archive'
const rules = 'test/simulated/formation/backup/rules.long.test.ts'

type Row = readonly [
  invariant: string,
  bug: string,
  file: string,
  from: string,
  to: string,
  test: string,
]

const rows: readonly Row[] = [
  [
    'B1',
    'the head closes before the last writes are uploaded',
    'tenure',
    '(chain?.end.last ?? 0) >= this.#markerZxid',
    'true',
    'an orderly stop loses nothing',
  ],
  [
    'B1',
    'a closed marker does not pause a later leader',
    'archiver',
    "return zab.role === 'leader' || !this.#hasSessionAfterMarker",
    'return false',
    'replicas that return after a closed head',
  ],
  [
    'B2',
    'a survivor beats a newer chain',
    'own-data',
    'head.chain.end.last - closedAt) > 0',
    '0) > 0',
    'the chain beats a survivor',
  ],
  [
    'B2',
    'an older chain beats a survivor',
    'own-data',
    'head.chain.end.last - closedAt) > 0',
    '1) > 0',
    'the log of a survivor beats the chain',
  ],
  [
    'B2',
    'the generation of a rewind is ignored',
    'own-data',
    'head.generation - generation || ',
    '',
    'an operator rewinds the head',
  ],
  [
    'B3',
    'an open head is claimed without the hold',
    'claim',
    'Math.max(headHoldMs, sessionsMs)',
    'sessionsMs',
    'does not begin while the first reaches the bucket',
  ],
  [
    'B3',
    'a claim does not outwait the sessions',
    'claim',
    'Math.max(headHoldMs, sessionsMs)',
    'headHoldMs',
    'outwaits the longest session',
  ],
  [
    'B4',
    'a restore after a crash skips no epochs',
    'own-data',
    '(head.isClosed ? 1 : epochsSkippedAfterCrash)',
    '1',
    'wait for the hold, and skip epochs',
  ],
  [
    'B4',
    'an orderly stop uses up many epochs',
    'own-data',
    '(head.isClosed ? 1 : epochsSkippedAfterCrash)',
    'epochsSkippedAfterCrash',
    'uses up few epochs',
  ],
  [
    'B5',
    'chains without a head pass for an empty bucket',
    'claim',
    "if (head === null && reading.hasChains) return { type: 'head-missing' }",
    '',
    'whose head was deleted',
  ],
  [
    'B5',
    'empty replicas restore the data of another name',
    'own-data',
    'return head.name !== name',
    'return false',
    'with another name',
  ],
  [
    'B6',
    'only the leader that has read the head stops',
    'tenure',
    'if (head !== null && !isPaused) this.#mark(closedMarkerOf(data, head))',
    '',
    'also under its next leader',
  ],
  [
    'B5',
    'a deleted head is replaced by one without a chain',
    'tenure',
    'if (chain !== null) this.#takeOver(',
    'this.#takeOver(',
    'replaces a head that was deleted',
  ],
  [
    'B7',
    'a silent address passes for a pod that crashes',
    '../recovery/absences',
    "problem.type === 'probe-failed' && problem.isVacant",
    "problem.type === 'probe-failed'",
    'one of their addresses is silent',
  ],
  [
    'B7',
    'replicas start empty beside pods that crash',
    '../recovery/hold',
    'archiver?.hasSeenChain === true',
    'archiver !== undefined',
    'if the bucket is empty',
  ],
  [
    'B7',
    'the only new pod of a rollout is too few to restore',
    '../recovery/plan',
    'listed.length + restartingCount',
    'listed.length',
    'let one new replica restore',
  ],
  [
    'B4',
    'a recovered survivor serves before the head has its epoch',
    'archiver',
    '&& !this.#hasFailed',
    '&& false',
    'gives out no token before the head has its epoch',
  ],
]

export const archiveMutants: readonly Mutant[] = rows.map(
  ([invariant, bug, file, from, to, test], index) => ({
    id: `X${1100 + index}`,
    bug,
    origin: '',
    expects: [invariant],
    edits: [{ file: posix.join(folder, `${file}.ts`), from, to }],
    found: failing(rules, test),
  }),
)
