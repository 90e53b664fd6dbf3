/** Mutants of the tail of queues: at the end of the table where jobs enter, at the one where they leave, and in the reads between. */
import { failing, type Mutant } from '../mutant.ts'

const queue = 'packages/recipes/src/queue'
const found = failing('packages/recipes/test/queue/spilling', 'answers like one that never does')

function mutant(id: string, bug: string, file: string, from: string, to: string): Mutant {
  return { id, bug, expects: [], edits: [{ file: `${queue}/${file}`, from, to }], found }
}

export const tailMutants: readonly Mutant[] = [
  mutant(
    'X3350',
    'an add does not look for its id in the table',
    'writing/tail-pass.ts',
    '[...known, ...freeIds]',
    'known',
  ),
  mutant(
    'X3351',
    'an add does not check that no arrival with its id was filed since its lookup',
    'writing/tail-operations.ts',
    'if (hasLookedUp) txn.check(layout.tail, record.version)',
    '',
  ),
  mutant(
    'X3352',
    'the next change is written before the table has the last one',
    'writing/tail-pass.ts',
    'if (isOpen(record)) await tail.verify(session, record, session.alive)',
    '',
  ),
  mutant(
    'X3353',
    'a row moves although an earlier row of its key is in another line',
    'refill/refill-plan.ts',
    'earlier.length === 0 && !row.keyMarks.some((mark) => heldKeys.has(mark))',
    'true',
  ),
  mutant(
    'X3354',
    'a job that moves into memory does not hold its id there',
    'writing/draft.ts',
    "if (batch.stage === 'table') this.#giveIdsZnodes(batch)",
    '',
  ),
  mutant(
    'X3355',
    'those who wait for a job of the table do not learn of its removal',
    'writing/tail-operations.ts',
    'rows.filter(changesAwaitedRow)',
    'rows.filter(changesAwaitedRow).slice(0, 0)',
  ),
]
