/** Mutants of the lock table: at least one for each of the rules L1 to L10. */
import { failing, type Edit, type Mutant } from '../mutant.ts'

type Change = readonly [file: string, from: string, to: string]

function mutant(id: string, bug: string, test: string, ...changes: readonly Change[]): Mutant {
  const edits = changes.map(([file, from, to]): Edit => ({ file: `packages/${file}`, from, to }))
  return { id, bug, origin: '', expects: [], edits, found: failing(rules, test) }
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
  mutant(
    'X3102',
    'L2: the leader grants beyond its lease on the storage',
    'a pair that is cut off',
    [
      'core/src/peer/peer-core.ts',
      'mayServe: () => !this.#router.isPaused() && this.storageTrouble?.isOutage !== true',
      'mayServe: () => true',
    ],
    ['recipes/src/lock/contend.ts', 'if (mustAwaitStorage(queue.session))', 'if (false)'],
  ),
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
  mutant('X3106', 'L4: any table counts, however many are lost', 'an older table does not count', [
    copies,
    'isLost || newest === undefined',
    'newest === undefined',
  ]),
  mutant('X3107', 'L5: a lost table grants at once', 'a holder that claims its lock in time', [
    'core/src/locks/doubt.ts',
    'if (isInDoubt) this.#awaited.set(session.id, session.timeoutMs)',
    '',
  ]),
  mutant('X3108', 'L5: the doubt waits for good', 'a session that lives, but never claims', [
    leader,
    'if (this.#table.isInDoubt) this.#doubt.tick(nowMs)',
    '',
  ]),
  mutant(
    'X3109',
    'L6, L7: a late grant makes an owner without a fresh lease',
    'a grant that arrives after the doubt',
    [entry, "this.#phase === 'granted' && this.#hasLease(renewal)", "this.#phase === 'granted'"],
    [entry, 'return isOwned && !this.#isLogged && this.lapse === undefined', 'return false'],
  ),
  mutant('X3110', 'L7: a lock that is not logged has no lease', 'a session that lives, but never', [
    entry,
    'return isOwned && !this.#isLogged && this.lapse === undefined',
    'return false',
  ]),
  mutant('X3111', 'L7: a lock that lasts is never logged', 'a lock that has lasted a second', [
    leader,
    'this.#arbiter.sweep()',
    '',
  ]),
  mutant('X3112', 'L7: a guard does not log its lock', 'a guard holds at once', [
    leader,
    "if (unlogged === undefined) return 'ready'",
    "if (unlogged === undefined || true) return 'ready'",
  ]),
  mutant('X3113', 'L8: a release overtakes the writes', 'a release waits for a write', [
    entry,
    'hasWritten ? line.settleWrites() : undefined',
    'undefined as Promise<void> | undefined',
  ]),
  mutant('X3114', 'L8: a session writes after it has missed the doubt', 'that session no longer', [
    leader,
    'return this.#doubt.hasMissed(session)',
    'return false',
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
  mutant(
    'X3117',
    'L10: the ACL of a switched folder allows new znodes',
    'the znode of an older',
    [
      'core/src/locks/lock-paths.ts',
      'entry.permissions & ~permissions.create,',
      'entry.permissions,',
    ],
    [
      'core/src/locks/lock-switch.ts',
      'isSwitched(folder) && isSealed(folder.acl)',
      'isSwitched(folder)',
    ],
  ),
  mutant('X3119', 'L10: only the ACL keeps znodes out', 'a superuser gets no znode', [
    leader,
    "if (this.#lockSwitch.isOfTable(path.slice(0, at + '/locks'.length)))",
    'if (false)',
  ]),
]
