/**
 * Detects gaps in the transaction logs of Apache ZooKeeper during an import. Zxids cannot reveal every gap: each epoch
 * restarts at 1, without recording where the previous epoch ended. ZooKeeper 3.5 has no digests, so there this is the
 * only check.
 *
 * A fuzzy snapshot (one written while txns were applied) can be ahead of the replayed txn, but never behind it. So txns
 * are missing if a version jumps by more than 1, or if a txn needs an absent znode that no later txn deletes.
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
  /** Open sessions that began after the snapshot did. The logs have the creates of all their ephemerals. */
  readonly #newSessions = new Set<Long>()
  #jump: Inconsistency | undefined

  /** Only the snapshot that a server writes before its first txn is not fuzzy. */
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
      if (this.#newSessions.delete(change.session) || change.isListed || !this.#isFuzzy) return
      for (const [path, one] of this.#absent) if (one.mayBeEphemeral) this.#absent.delete(path)
    } else if (!change.path.startsWith('/zookeeper/')) {
      // Each server also changes the znodes below /zookeeper without a txn.
      this.#checkWrite(change, zxid)
    }
  }

  #checkWrite(change: Write, zxid: Zxid): void {
    const { type, path } = change
    if (type === 'delete' && this.#isFuzzy) this.#absent.delete(path)
    const needed = (type === 'create' || type === 'delete') && path !== '/' ? parentOf(path) : path
    const znode = this.#tree.find(needed)
    if (znode === undefined) {
      const top = ancestorsOf(needed).filter((one) => this.#tree.find(one) === undefined)
      const absent = top.reduce((a, b) => (b.length < a.length ? b : a), needed)
      if (this.#absent.has(absent)) return
      const what = `writes ${path}, but ${absent} does not exist`
      this.#absent.set(absent, { zxid, what, mayBeEphemeral: absent === path })
      return
    }
    // The znode is not older than this txn, so its counters cannot reveal a gap.
    if (znode.czxid >= zxid) return
    const jumps =
      (type === 'set' && change.version > znode.version + 1) ||
      (type === 'set-acl' && change.aversion > znode.aversion + 1) ||
      (type === 'create' && change.parentCreateCount > znode.createCount + 1)
    if (jumps) this.#jump ??= { zxid, what: `comes after writes to ${needed} that no file has` }
    if (type === 'create' && (this.#tree.find(path)?.czxid ?? zxid) < zxid) {
      this.#jump ??= { zxid, what: `creates ${path}, which no txn has deleted` }
    }
  }
}
