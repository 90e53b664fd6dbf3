/** Interns ACLs, with reference counts. Most trees have many znodes but few distinct ACLs. */
import type { Acl } from './acl.ts'

type List = NonNullable<Acl>

interface Pooled {
  readonly acl: List
  readonly key: string
  refCount: number
}

export class AclPool {
  readonly #lists = new Map<string, Pooled>()
  /** Lookup by object identity. Most calls pass an interned ACL, and computing a key reads the whole list. */
  readonly #copies = new Map<List, Pooled>()

  /** Number of different lists. */
  get size(): number {
    return this.#lists.size
  }

  /** Returns the interned copy of an ACL. Each `take` needs a matching `release`. */
  take(acl: Acl): Acl {
    if (acl === null) return null
    const copy = this.#copies.get(acl)
    if (copy !== undefined) {
      copy.refCount += 1
      return acl
    }
    const key = keyOf(acl)
    const known = this.#lists.get(key)
    if (known === undefined) {
      const pooled = { acl, key, refCount: 1 }
      this.#lists.set(key, pooled)
      this.#copies.set(acl, pooled)
      return acl
    }
    known.refCount += 1
    return known.acl
  }

  release(acl: Acl): void {
    if (acl === null) return
    const known = this.#copies.get(acl) ?? this.#lists.get(keyOf(acl))
    if (known === undefined) return
    known.refCount -= 1
    if (known.refCount > 0) return
    this.#lists.delete(known.key)
    this.#copies.delete(known.acl)
  }
}

function keyOf(acl: List): string {
  return JSON.stringify(acl.map(({ permissions, scheme, id }) => [permissions, scheme, id]))
}
