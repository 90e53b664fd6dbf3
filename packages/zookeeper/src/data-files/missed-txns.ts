/**
 * Finds txns that prove that others are missing before them. Zxids cannot: each epoch counts from 1, and does not say where
 * the one before it ended. For ZooKeeper 3.5, which has no digests, this is the only check.
 *
 * A fuzzy snapshot can be ahead of a txn, but never behind it. So versions may not jump, and a znode that a txn needs may
 * only be absent if a later txn deletes it.
 */
import { ancestorsOf, parentOf, type Zxid } from '@conclave/core/internal'
import type { Long } from '../jute/long.ts'
import type { FuzzyTree, LoggedChange } from './fuzzy-tree.ts'

/** A txn that does not fit the tree before it. */
export interface Misfit {
  readonly zxid: Zxid
  /** Continues "the txn". */
  readonly what: string
}

type Write = LoggedChange & { readonly path: string }

export class MissedTxns {
  readonly #tree: FuzzyTree
  readonly #isFuzzy: boolean
  /** Znodes that a txn needed in vain, and that no later txn has deleted. */
  readonly #absent = new Map<string, Misfit & { readonly mayBeEphemeral: boolean }>()
  /** Open sessions that began after the snapshot did. The logs have the creates of all their ephemerals. */
  readonly #newSessions = new Set<Long>()
  #jump: Misfit | undefined

  /** Only the snapshot that a server writes before its first txn is not fuzzy. */
  constructor(tree: FuzzyTree, isFuzzy: boolean) {
    this.#tree = tree
    this.#isFuzzy = isFuzzy
  }

  /** The first txn that needed a znode which is absent, and which no txn so far has deleted. */
  get absence(): Misfit | undefined {
    const [first] = this.#absent.values()
    return first
  }

  /** The first txn that is further ahead of a znode than one write. */
  get jump(): Misfit | undefined {
    return this.#jump
  }

  /** Looks at a change before it is applied. */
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
    // It was created later, so its counters say nothing about this txn.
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
