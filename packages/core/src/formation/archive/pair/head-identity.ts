/**
 * Ties a pair to one head. The *id* of a head is its nonce, and the *origin* at which a peer reads it: a hash of the URL. So a
 * head that is copied, or deleted and written again, has another id.
 *
 * Two voters may reach one head at different origins, for example through proxies. The follower then writes its origin into the
 * head, as an *alias*. A leader that finds the alias in its own head knows that the follower has no copy.
 *
 * Invariant U13: only a head whose id a pair names gives its casting vote, and all ids of a pair lead to the same head.
 */
import { causeOf } from '../../../ensemble/cause.ts'
import type { EnsembleId } from '../../../ids.ts'
import type { ArchiveOptions, Head, HeadPairing } from '../../../step/archive.ts'
import type { ZabState } from '../../../zab/state.ts'
import type { Zab } from '../../../zab/zab.ts'
import type { HeadAccess } from '../head/head-access.ts'
import { ownerOf } from '../head/own-data.ts'
import { backoffMs, pollMs } from '../support/timing.ts'

interface IdentityParts {
  readonly state: ZabState
  readonly zab: Zab
  readonly options: ArchiveOptions
  readonly access: HeadAccess
}

export function headIdOf({ nonce }: HeadPairing, origin: string): string {
  return `${nonce.toString(36)}@${origin}`
}

/** Returns what the head has for the pairs of this ensemble, unless another one owns or claims it. */
export function ownPairingIn(head: Head, ensembleId: EnsembleId): HeadPairing | undefined {
  const isOwn = ownerOf(head) === ensembleId && head.claimant === 0
  return isOwn && head.pairing?.ensembleId === ensembleId ? head.pairing : undefined
}

export class HeadIdentity {
  readonly #parts: IdentityParts
  readonly #forAlias = { onAnswer: () => this.#writeAlias() }
  /** The committed version, and when to look for its alias (on a leader) or to write it (on a follower). */
  #due = { version: 0, atMs: Infinity, failureCount: 0 }

  constructor(parts: IdentityParts) {
    this.#parts = parts
  }

  /** On a leader: the ids that the next pair should name. Empty unless the head is known to be this leader's. */
  get ids(): readonly string[] {
    const { state, access, options } = this.#parts
    const { committed } = state.configurations
    const head = access.failure === undefined ? access.reading?.head : undefined
    const pairing = head ? ownPairingIn(head, state.ensembleId) : undefined
    if (pairing === undefined || head?.profile?.epoch !== state.currentEpoch) return []
    const own = headIdOf(pairing, options.origin)
    const named = causeOf(committed).headIds
    // An alias in a head that the pair does not name may have been copied with it.
    if (!named.includes(own)) return [own]
    const { alias } = pairing
    return alias && alias.version === committed?.version
      ? [own, headIdOf(pairing, alias.origin)]
      : named
  }

  /** True if the committed pair names a head at this peer's origin. */
  get isNamed(): boolean {
    const { state, options } = this.#parts
    const { headIds } = causeOf(state.configurations.committed)
    return headIds.some((id) => id.endsWith(`@${options.origin}`))
  }

  step(): void {
    const { state, zab, access } = this.#parts
    const { nowMs, isVoter } = state
    const { committed } = state.configurations
    const leads = zab.servedLearners !== null
    if (committed === null || (!leads && !zab.isFollowing)) return
    if (committed.version !== this.#due.version) {
      const needsAlias = causeOf(committed).headIds.length > 0 && (leads || !this.isNamed)
      const atMs = needsAlias && isVoter ? nowMs + (leads ? pollMs : 0) : Infinity
      this.#due = { version: committed.version, atMs, failureCount: 0 }
    }
    if (nowMs < this.#due.atMs || access.isBusy) return
    this.#due.atMs = Infinity
    access.read('read', 0, leads ? {} : this.#forAlias)
  }

  /** Continues after each of a follower's requests, until the head has its alias. */
  #writeAlias(): void {
    const { state, zab, access, options } = this.#parts
    const { version } = this.#due
    const head = access.reading?.head
    const pairing = head ? ownPairingIn(head, state.ensembleId) : undefined
    if (access.failure !== undefined)
      this.#due.atMs = state.nowMs + backoffMs((this.#due.failureCount += 1))
    else if (zab.isFollowing && access.reading === undefined) access.read('read', 0, this.#forAlias)
    else if (zab.isFollowing && head && pairing && pairing.alias?.version !== version)
      access.write(
        { ...head, pairing: { ...pairing, alias: { origin: options.origin, version } } },
        this.#forAlias,
      )
  }
}
