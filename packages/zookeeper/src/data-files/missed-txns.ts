/**
 * Detects missing txns while an import replays Apache ZooKeeper's transaction logs over a snapshot. Zxids cannot reveal
 * every gap: each epoch restarts at 1, without recording where the previous epoch ended. ZooKeeper 3.5 has no digests,
 * so there this is the only check.
 *
 * A snapshot is normally *fuzzy*: txns were applied while it was written. So the tree can be ahead of the replayed txn,
 * but never behind it. That leaves two signs of a gap.
 *
 * A *jump*: a txn sets version 7 of /a, but the tree has version 5. The txn for version 6 is missing.
 *
 * An *absence*: a txn writes /a, but the tree has no /a. If a later txn deletes /a, the snapshot was merely ahead. If
 * none does, the txn that created /a is missing.
 */
import { ancestorsOf, parentOf, type Zxid } from '@conclave/core/internal'
import type { Long } from '../jute/long.ts'
import type { FuzzyTree, LoggedChange } from './fuzzy-tree.ts'

/** A txn that is inconsistent with the tree it is applied to. */
export interface Inconsistency {
  readonly zxid: Zxid
  /** Completes the sentence "the txn …" in an error message. */
  readonly what: string
}

type Write = LoggedChange & { readonly path: string }

export class MissedTxns {
  readonly #tree: FuzzyTree
  readonly #isFuzzy: boolean
  /** Znodes that were absent when a txn needed them, and that no later txn has deleted. */
  readonly #absent = new Map<string, Inconsistency & { readonly mayBeEphemeral: boolean }>()
  /** Open sessions that were created during the replay. Their ephemerals cannot be absent: the replay creates them. */
  readonly #newSessions = new Set<Long>()
  #jump: Inconsistency | undefined

  /**
   * `isFuzzy` is false only for the snapshot that a server writes before its first txn. That snapshot cannot be ahead
   * of the log, so a later delete does not explain an absence.
   */
  constructor(tree: FuzzyTree, isFuzzy: boolean) {
    this.#tree = tree
    this.#isFuzzy = isFuzzy
  }

  /** The first txn that needed a znode which is absent, and which no txn so far has deleted. */
  get absence(): Inconsistency | undefined {
    const [first] = this.#absent.values()
    return first
  }

  /** The first txn that skips a version of a znode, or creates a znode that was never deleted. */
  get jump(): Inconsistency | undefined {
    return this.#jump
  }

  /** Checks a change. Call this before applying it to the tree. */
  check(change: LoggedChange, zxid: Zxid): void {
    if (change.type === 'begin-session') {
      this.#newSessions.add(change.session)
    } else if (change.type === 'end-session') {
      // Closing a session deletes its ephemerals. If the session predates the replay and the txn does not list them,
      // any absent znode that may be ephemeral could be among them, and so no longer indicates a gap.
      if (this.#newSessions.delete(change.session) || change.listsEphemerals || !this.#isFuzzy)
        return
      for (const [path, one] of this.#absent) if (one.mayBeEphemeral) this.#absent.delete(path)
    } else if (!change.path.startsWith('/zookeeper/')) {
      // Each server also changes the znodes below /zookeeper without a txn.
      this.#checkWrite(change, zxid)
    }
  }

  /** Records an absence or a jump. A create or delete is checked against the parent, other writes against the znode. */
  #checkWrite(change: Write, zxid: Zxid): void {
    const { type, path } = change
    if (type === 'delete' && this.#isFuzzy) this.#absent.delete(path)
    const needed = (type === 'create' || type === 'delete') && path !== '/' ? parentOf(path) : path
    const znode = this.#tree.find(needed)
    if (znode === undefined) {
      // Record the topmost missing ancestor, since only its deletion explains the absence.
      const missingAncestors = ancestorsOf(needed).filter(
        (one) => this.#tree.find(one) === undefined,
      )
      const absent = missingAncestors.reduce((a, b) => (b.length < a.length ? b : a), needed)
      if (this.#absent.has(absent)) return
      const what = `writes ${path}, but ${absent} does not exist`
      // Ephemerals have no children, so a missing ancestor cannot be one.
      this.#absent.set(absent, { zxid, what, mayBeEphemeral: absent === path })
      return
    }
    // The snapshot has a znode that was created by this txn or a later one, so its counters cannot reveal a gap.
    if (znode.czxid >= zxid) return
    const jumps =
      (type === 'set' && change.version > znode.version + 1) ||
      (type === 'set-acl' && change.aversion > znode.aversion + 1) ||
      (type === 'create' && change.parentCreateCount > znode.createCount + 1)
    if (jumps) this.#jump ??= { zxid, what: `comes after writes to ${needed} that no file has` }
    const alreadyExists = type === 'create' && (this.#tree.find(path)?.czxid ?? zxid) < zxid
    if (alreadyExists) {
      this.#jump ??= { zxid, what: `creates ${path}, which no txn has deleted` }
    }
  }
}
