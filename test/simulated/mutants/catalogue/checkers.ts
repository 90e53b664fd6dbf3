/** Mutants of the checks themselves. Histories that are wrong on purpose must find them. */
import { failing, type Mutant } from '../mutant.ts'

const sim = 'packages/sim'
const simulator = 'test/simulated/simulator'

export const checkerMutants: readonly Mutant[] = [
  {
    id: 'CM1',
    bug: 'C2 is not checked',
    expects: ['C2'],
    edits: [
      {
        file: `${simulator}/src/invariants/calls/c2-linearizable-writes.ts`,
        from: 'answer.zxid > floor,',
        to: 'true,',
      },
    ],
    found: failing(
      `${simulator}/test/invariants/client`,
      'finds a write whose zxid is before what was committed',
    ),
  },
  {
    id: 'CM1b',
    bug: 'C2 is not checked when a history is replayed',
    expects: ['C2'],
    edits: [
      {
        file: `${simulator}/src/histories/placed-writes.ts`,
        from: 'return [...checkRealTime(places), ...checkSessions(places)]',
        to: 'return checkSessions(places)',
      },
    ],
    found: failing(`${simulator}/test/histories/replay`, 'C2: finds a write that comes before'),
  },
  {
    id: 'CM2',
    bug: 'a call without an answer is taken for one without an effect',
    expects: ['C11'],
    edits: [
      {
        file: `${sim}/src/histories/black-box-operations.ts`,
        from: "if (outcome === 'not-applied') return isRead",
        to: "if (outcome !== 'ok') return isRead",
      },
    ],
    found: failing(`${sim}/test/histories/black-box`, 'can have had its effect'),
  },
  {
    id: 'CM3',
    bug: 'the znodes of one transaction are checked separately',
    expects: ['C11'],
    edits: [
      {
        file: `${sim}/src/histories/path-groups.ts`,
        from: '    for (const call of calls) this.#unite(this.of(call))\n',
        to: '',
      },
    ],
    found: failing(`${sim}/test/histories/black-box`, 'that one reader saw only half of'),
  },
  {
    id: 'CM4',
    bug: 'an event may come directly after the answer that it must precede',
    expects: ['W4'],
    edits: [
      {
        file: `${simulator}/src/invariants/watches/w4-event-before-data.ts`,
        from: 'item.event.zxid > seen,',
        to: 'item.event.zxid >= seen,',
      },
    ],
    found: failing(
      `${simulator}/test/invariants/watch`,
      'finds an event after an answer or a read',
    ),
  },
  {
    id: 'CM4b',
    bug: 'the same, when a history is replayed',
    expects: ['W4'],
    edits: [
      {
        file: `${simulator}/src/histories/placed-events.ts`,
        from: '!(zxid > seen)',
        to: '!(zxid >= seen)',
      },
    ],
    found: failing(
      `${simulator}/test/histories/replay`,
      'a change after the answer that includes it',
    ),
  },
  {
    id: 'CM5',
    bug: 'the model of the tree uses code of the core',
    expects: ['D5'],
    // The test reads the sources as text, so this edit changes what it reads.
    edits: [
      {
        file: 'test/support/source-files.ts',
        from: "return readFileSync(join(root, path), 'utf8')\n}\n\n/** Returns the fenced blocks",
        to: "return readFileSync(join(root, path), 'utf8').replace(/import type \\{ [^}]*TreeTxn[^}]* \\} from/, 'import { Tree, type TreeTxn } from')\n}\n\n/** Returns the fenced blocks",
      },
    ],
    found: failing(
      'test/repository/imports',
      'the models of the simulator and of the differential import only types',
    ),
  },
  {
    id: 'CM6',
    bug: 'a search that reached its limit counts as a pass',
    expects: ['C11'],
    edits: [
      {
        file: `${sim}/src/histories/black-box.ts`,
        from: "return isUndecided ? 'unknown' : 'ok'",
        to: "return 'ok'",
      },
    ],
    found: failing(
      `${sim}/test/histories/black-box`,
      'a search that reaches its limit is not a pass',
    ),
  },
]
