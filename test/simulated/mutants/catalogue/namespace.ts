/**
 * Mutants of the rules of ZooKeeper's tree: stats, names, ACLs, watches. The differential must find
 * them.
 */
import { failing, type Mutant } from '../mutant.ts'

const core = 'packages/core/src'
const differential = failing(
  'test/simulated/differential/differential',
  'random programs have the same results in the core and in the model',
)

export const namespaceMutants: readonly Mutant[] = [
  {
    id: 'X80',
    bug: 'deleting a child does not change the pzxid of its parent',
    origin: 'ClickHouse #115457',
    expects: ['D3'],
    edits: [
      {
        file: `${core}/tree/tree.ts`,
        from: 'parent.pzxid = zxid\n    if (znode.reap',
        to: 'if (znode.reap',
      },
    ],
    found: differential,
  },
  {
    id: 'X81',
    bug: 'a version increases from -2 to -1, which means any version',
    origin: 'ZooKeeper before 3.10',
    expects: ['D3'],
    edits: [{ file: `${core}/tree/znode.ts`, from: 'next === -1 ? 0 : next', to: 'next' }],
    found: differential,
  },
  {
    id: 'X82',
    bug: 'the number of a sequential name is padded without regard to its sign',
    origin: 'ZOOKEEPER-4706',
    expects: ['Q1'],
    edits: [
      {
        file: `${core}/tree/path.ts`,
        from: "`${path}-${String(-createCount).padStart(9, '0')}`",
        to: "path + String(createCount).padStart(10, '0')",
      },
    ],
    found: differential,
  },
  {
    id: 'X83',
    bug: 'a delete is refused because of children before its version is checked',
    origin: 'ZooKeeper: order of validation',
    expects: ['D5'],
    edits: [
      {
        file: `${core}/leader/prepare.ts`,
        from: 'return version === anyVersion || version === znode.version\n      ? znode',
        to: 'return version === anyVersion || version === znode.version || znode.childCount > 0\n      ? znode',
      },
    ],
    found: differential,
  },
  {
    id: 'X84',
    bug: 'to delete a subtree, the permission to delete its root is enough',
    origin: 'D5',
    expects: ['D5'],
    edits: [
      {
        file: `${core}/leader/prepare.ts`,
        from: "if (!paths.every((path) => this.#validator.may(this.#validator.parentOf(path), 'delete')))",
        to: "if (!this.#validator.may(this.#validator.parentOf(path), 'delete'))",
      },
    ],
    found: differential,
  },
  {
    id: 'X85',
    bug: '`auth` also includes the address of a session',
    origin: 'ZooKeeper: ACLs',
    expects: ['D5'],
    edits: [
      {
        file: `${core}/access/acl.ts`,
        from: "return scheme !== 'ip' && scheme !== 'super'",
        to: "return scheme !== 'super'",
      },
    ],
    found: differential,
  },
  {
    id: 'X86',
    bug: 'sessions that may read an ACL see the password hashes in it',
    origin: 'ZOOKEEPER-1392',
    expects: ['C3'],
    edits: [
      { file: `${core}/state/read.ts`, from: 'maskAcl(acl), stat:', to: 'acl ?? openAcl, stat:' },
    ],
    found: differential,
  },
  {
    id: 'X87',
    bug: 'a watch reports changes that its session may not read',
    origin: 'CVE-2024-23944',
    expects: ['W1'],
    edits: [
      {
        file: `${core}/host/notify-sessions.ts`,
        from: 'if (!this.#mayNotify(session, znode)) continue',
        to: 'if (!this.#mayNotify(session, znode) && this.#hosting.watches.size === 0) continue',
      },
    ],
    found: differential,
  },
  {
    id: 'X88',
    bug: 'a request is validated by the identities that its session has later, when the txn is made',
    origin: 'C5',
    expects: ['D5'],
    edits: [
      {
        file: `${core}/host/forwarded-writes.ts`,
        from: 'identities: write.identities,',
        to: 'get identities() { return session.identities },',
      },
    ],
    found: differential,
  },
  {
    id: 'X89',
    bug: 'a session that watches a znode and its children receives the deletion twice',
    origin: 'ZooKeeper: watches',
    expects: ['W7'],
    edits: [
      {
        file: `${core}/session/wire-watches.ts`,
        from: '.filter(({ session }) => !has.has(session))',
        to: '.filter(({ session }) => has.size === 0 || session !== 0)',
      },
    ],
    found: differential,
  },
  {
    id: 'X90',
    bug: 'after a reconnection, new children are detected by the last set of the znode',
    origin: 'ZooKeeper: setWatches',
    expects: ['W7'],
    edits: [
      {
        file: `${core}/session/wire-watches.ts`,
        from: 'znode.pzxid > restoration.after',
        to: 'znode.mzxid > restoration.after',
      },
    ],
    found: differential,
  },
  {
    id: 'X91',
    bug: 'an ephemeral that its own session has deleted with a subtree still counts',
    origin: 'ZOOKEEPER-4306',
    expects: ['S3'],
    edits: [
      {
        file: `${core}/leader/outstanding-changes.ts`,
        from: 'if (znode.ephemeralOwner !== noSession) {\n      this.#sessions.get(znode.ephemeralOwner)?.removeEphemeral(znode.path)\n    }\n    this.#beforeChange(parent, zxid)',
        to: 'this.#beforeChange(parent, zxid)',
      },
    ],
    found: differential,
  },
]
