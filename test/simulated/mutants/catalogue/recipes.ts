/** Mutants of the recipes: two owners at a time, a run that is repeated, a member that waits for ever. */
import { failing, type Mutant } from '../mutant.ts'

const sources = 'packages/recipes/src'
const tests = 'packages/recipes/test'

export const recipeMutants: readonly Mutant[] = [
  {
    id: 'X123',
    bug: 'a lock is released before the function has settled',
    origin: '',
    expects: [],
    edits: [
      {
        file: `${sources}/lock/contend.ts`,
        from: 'invocation, () => fn(held))',
        to: 'invocation, () => [fn(held)] as T)',
      },
    ],
    found: failing(`${tests}/lock/lock`, 'run keeps the lock until the function has settled'),
  },
  {
    id: 'X124',
    bug: 'the fencing token does not rise from owner to owner',
    origin: 'Redlock',
    expects: [],
    edits: [
      {
        file: `${sources}/support/ownership/ownership.ts`,
        from: 'return BigInt(stat.czxid)',
        to: 'return BigInt(stat.version)',
      },
    ],
    found: failing(`${tests}/lock/lock`, 'has one owner at a time, in the order of the calls'),
  },
  {
    id: 'X125',
    bug: 'after a suspension, a leader compares its znode by name alone',
    origin: 'CURATOR-444, 620, 696',
    expects: [],
    edits: [
      {
        file: `${sources}/lock/lock-node.ts`,
        from: 'stat?.czxid === created.czxid && stat.ephemeralOwner === session.id',
        to: 'stat !== undefined',
      },
    ],
    found: failing(
      `${tests}/election`,
      'a leader enters the queue again if its znode was replaced during a suspension',
    ),
  },
  {
    id: 'X126',
    bug: 'the first one that waits for a permit only watches the last owner',
    origin: '',
    expects: [],
    edits: [
      {
        file: `${sources}/lock/semaphore.ts`,
        from: 'ahead.length === size || last === undefined',
        to: 'last === undefined',
      },
    ],
    found: failing(`${tests}/lock/semaphore`, 'has at most `size` owners'),
  },
  {
    id: 'X127',
    bug: 'once forgets that the function has finished',
    origin: '',
    expects: [],
    edits: [
      {
        file: `${sources}/jobs/once/once-run.ts`,
        from: '{ ...stored, result, exactResult }',
        to: "{ ...stored, state: 'idle' }",
      },
    ],
    found: failing(`${tests}/jobs/once`, 'the function runs in one member'),
  },
  {
    id: 'X128',
    bug: 'a partition is taken while its owner lives',
    origin: '',
    expects: [],
    edits: [
      {
        file: `${sources}/partitions/next-steps.ts`,
        from: "return owner === '' || owner === own.id || !present.has(owner)",
        to: "return present.has(own.id) || owner === ''",
      },
      {
        file: `${sources}/partitions/partition-writes.ts`,
        from: '      txn.create(path).delete(path)\n',
        to: '',
      },
    ],
    found: failing(`${tests}/partitions/partitions`, 'moves only after its function has ended'),
    mask: 'the write that takes a partition fails while its owner is a member',
  },
  {
    id: 'X129',
    bug: 'a run begins although another member has just run this scheduled time',
    origin: '',
    expects: [],
    edits: [
      {
        file: `${sources}/jobs/runs/run-znode.ts`,
        from: 'else txn.set(this.path, textOf(stored), version)',
        to: 'else txn.set(this.path, textOf(stored))',
      },
      {
        file: `${sources}/jobs/schedule/job-details.ts`,
        from: 'txn.set(child, text, version)',
        to: 'txn.set(child, text)',
      },
    ],
    mask: 'the same transaction checks the version of the details',
    found: failing(
      `${tests}/jobs/schedule`,
      'each scheduled time runs in one member, even if all begin at the same moment',
    ),
  },
  {
    id: 'X130',
    bug: 'the release of a former leadership ends the one that has replaced it',
    origin: '',
    expects: [],
    edits: [
      {
        file: `${sources}/lock/held-lock.ts`,
        from: '    this.#released = Promise.resolve()\n',
        to: '',
      },
    ],
    found: failing(
      `${tests}/election`,
      'the release of a leadership does not end the one that has replaced it',
    ),
  },
  {
    id: 'X131',
    bug: 'a process on another machine with the same host name is taken for ended',
    origin: '',
    expects: [],
    edits: [
      {
        file: 'packages/storage/src/directory/former-owner.ts',
        from: ' || boot === null || boot !== bootId()',
        to: '',
      },
    ],
    found: failing(
      'packages/storage/test/directory/directory',
      'followsCrash is true only if the earlier process has certainly ended',
    ),
  },
  {
    id: 'X134',
    bug: 'a session over the wire counts as alive for two thirds of its timeout after any server has answered',
    origin: "ZooKeeper's clients",
    expects: ['S8'],
    edits: [
      {
        file: 'packages/zookeeper/src/client/session-lease.ts',
        from: '    if (leaseMs === undefined) this.#noteContact',
        to: '    this.#extend(this.#sentMs + (2 / 3) * this.#timeoutMs)\n    if (leaseMs === undefined) this.#noteContact',
      },
    ],
    found: failing('test/simulated/recipes/wire-sessions', 'S8: an owner whose server is cut off'),
  },
  {
    id: 'X135',
    bug: "contenders are ordered by their numbers, also where ZooKeeper's counter has stopped",
    origin: '',
    expects: [],
    edits: [
      {
        file: `${sources}/lock/queue.ts`,
        from: 'return names.some(isUnordered) ? this.#byCreation(names, remaining) : names',
        to: 'return names',
      },
    ],
    found: failing(`${tests}/lock/lock`, 'counter stops at its maximum'),
  },
  {
    id: 'X205',
    bug: 'a contender that has found the queue there takes itself for its first',
    origin: '',
    expects: [],
    edits: [
      {
        file: `${sources}/lock/contender-writes.ts`,
        from: '        return { path, stat, isFirst: false }',
        to: '        return { path, stat, isFirst: true }',
      },
    ],
    found: failing(`${tests}/lock/lock`, 'has one owner at a time, in the order of the calls'),
  },
  {
    id: 'X206',
    bug: 'a lock deletes a znode of the application as its queue',
    origin: '',
    expects: [],
    edits: [
      {
        file: `${sources}/lock/contender-writes.ts`,
        from: 'if (isFirst && queue.layout',
        to: 'if (queue.layout',
      },
    ],
    found: failing(`${tests}/app/costs`, 'a lock at a znode of the application keeps it'),
  },
  {
    id: 'X207',
    bug: 'later callers of a process overtake one whose first write is refused',
    origin: '',
    expects: [],
    edits: [
      {
        file: `${sources}/lock/contender-writes.ts`,
        from: '    while (local.isOpening) await local.opened()\n    const isOpener = !local.hasZnode',
        to: '    const isOpener = !local.hasZnode && !local.isOpening',
      },
    ],
    found: failing(`${tests}/app/costs`, 'callers of one process get a lock in their order'),
  },
]
