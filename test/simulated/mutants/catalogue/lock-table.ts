/** Mutants of the lock table: one for each of its invariants. */
import { failing, type Edit, type Mutant } from '../mutant.ts'

type Change = readonly [file: string, from: string, to: string]

function mutant(id: string, bug: string, test: string, ...changes: readonly Change[]): Mutant {
  const edits = changes.map(([file, from, to]): Edit => ({ file: `packages/${file}`, from, to }))
  return { id, bug, expects: [], edits, found: failing(rules, test) }
}

const rules = 'test/simulated/locks/rules'
const arbiter = 'core/src/locks/arbiter.ts'

const leader = 'core/src/locks/lock-leader.ts'

const copies = 'core/src/locks/table-copies.ts'

const entry = 'recipes/src/lock/table-entry.ts'

export const lockTableMutants: readonly Mutant[] = [
  mutant('X3100', 'L1: a reader is admitted beside a writer', 'a writer waits for the readers', [
    arbiter,
    'return (holder.flags & flags & lockFlags.shared) !== 0',
    'return (flags & lockFlags.shared) !== 0',
  ]),
  mutant('X3101', 'L2: the leader answers without a quorum', 'a leader without its followers', [
    'core/src/locks/lock-rounds.ts',
    ' && this.#quorum.includes([id, host])',
    '',
  ]),
  mutant('X3104', 'L3: tokens count like zxids', 'no token of the table', [
    leader,
    'maxLogCounter + this.#tokenCount',
    'this.#tokenCount',
  ]),
  mutant('X3105', 'L4: a new leader takes the oldest table', 'a new leader takes the newest', [
    copies,
    'b.epoch - a.epoch || b.seq - a.seq',
    'a.epoch - b.epoch || a.seq - b.seq',
  ]),
  mutant('X3107', 'L5: a lost table grants at once', 'a holder that claims its lock in time', [
    'core/src/locks/doubt.ts',
    'if (isInDoubt) this.#awaited.set(session.id, session.timeoutMs)',
    '',
  ]),
  mutant('X3110', 'L7: a lock that is not logged has no lease', 'a session that lives, but never', [
    entry,
    'return isOwned && !this.#isLogged && this.lapse === undefined',
    'return false',
  ]),
  mutant('X3113', 'L8: a release overtakes the writes', 'a release waits for a write', [
    entry,
    'hasWritten ? line.settleWrites() : undefined',
    'undefined as Promise<void> | undefined',
  ]),
  mutant('X3115', 'L9: a revocation is not logged', 'a revoked lock cannot be claimed', [
    'core/src/locks/lock-edits.ts',
    'if (mayNote && editor.get(note) === undefined)',
    'if (false)',
  ]),
  mutant('X3116', "L10: the table ignores a contender's znode", 'the znode of an older client', [
    arbiter,
    'return !isBlockedByZnodes(this.#tree, path, flags)',
    'return true',
  ]),
]
