/**
 * For each key, the *line* of the batches that have an unfinished job of it, oldest first. Only the first may start one.
 * A line is a linked list, because one key can have all jobs of a queue, and a batch can leave from the middle.
 */
import { TransientMap } from '@conclave/core/internal'

/** The place of a member in the line of one key. */
export interface Link<Member> {
  readonly member: Member
  previous: Link<Member> | undefined
  next: Link<Member> | undefined
}

/** What stands in lines. */
export interface InLines<Member> {
  /** By key; `undefined` while it stands in none. */
  links: Map<string, Link<Member>> | undefined
}

export class KeyLines<Member extends InLines<Member>> {
  readonly #isBefore: (a: Member, b: Member) => boolean
  readonly #lasts = new TransientMap<string, Link<Member>>()

  constructor(isBefore: (a: Member, b: Member) => boolean) {
    this.#isBefore = isBefore
  }

  isFirst(member: Member, key: string): boolean {
    const link = member.links?.get(key)
    return link !== undefined && link.previous === undefined
  }

  /** Puts a member into the lines of exactly these keys. Returns the others that have become or ceased to be a first. */
  set(member: Member, keys: ReadonlySet<string> | undefined): Set<Member> | undefined {
    if (member.links === undefined && keys === undefined) return undefined
    const links = (member.links ??= new Map<string, Link<Member>>())
    const affected = new Set<Member>()
    const note = ({ previous, next }: Link<Member>): void => {
      if (previous === undefined && next !== undefined) affected.add(next.member)
    }
    for (const [key, link] of links) {
      if (keys?.has(key) === true) continue
      note(link)
      this.#unlink(key, link)
      links.delete(key)
    }
    for (const key of keys ?? []) {
      if (links.has(key)) continue
      const link = this.#insert(key, member)
      note(link)
      links.set(key, link)
    }
    if (links.size === 0) member.links = undefined
    return affected
  }

  /** A member nearly always belongs at the end. */
  #insert(key: string, member: Member): Link<Member> {
    const link: Link<Member> = { member, previous: this.#lasts.get(key), next: undefined }
    while (link.previous !== undefined && this.#isBefore(member, link.previous.member)) {
      link.next = link.previous
      link.previous = link.previous.previous
    }
    if (link.previous !== undefined) link.previous.next = link
    if (link.next === undefined) this.#lasts.set(key, link)
    else link.next.previous = link
    return link
  }

  #unlink(key: string, { previous, next }: Link<Member>): void {
    if (previous !== undefined) previous.next = next
    if (next !== undefined) next.previous = previous
    else if (previous === undefined) this.#lasts.delete(key)
    else this.#lasts.set(key, previous)
  }
}
