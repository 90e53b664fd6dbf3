/** The requests for a save that a leader has got, its own among them, and their answers. saves.ts has the asking side. */
import type { PeerId } from '../../../ids.ts'
import { maxFailureLength, type SaveMessage } from '../../../step/messages.ts'
import type { Learner } from '../../../zab/learner.ts'
import type { ZabState } from '../../../zab/state.ts'
import type { Zab } from '../../../zab/zab.ts'
import type { Zxid } from '../../../zxid.ts'

export type SaveReply = Omit<Extract<SaveMessage, { type: 'save-reply' }>, 'type'>

interface Asked {
  upTo: Zxid
  /** A request ends with its link. The leader's own has no learner. */
  readonly learner: Readonly<Learner> | undefined
  reply?: SaveReply
}

export class SaveRequests {
  readonly #state: ZabState
  readonly #zab: Zab
  /** At most one for each member. */
  readonly #open = new Map<PeerId, Asked>()
  /** The failure that each learner has last heard of without a request. */
  readonly #announced = new WeakMap<Readonly<Learner>, string | undefined>()

  constructor({ state, zab }: { readonly state: ZabState; readonly zab: Zab }) {
    this.#state = state
    this.#zab = zab
  }

  get isEmpty(): boolean {
    return this.#open.size === 0
  }

  /** The highest zxid that a peer waits for. */
  get upTo(): number {
    return Math.max(0, ...Array.from(this.#open.values(), ({ upTo }) => upTo))
  }

  add(from: PeerId, upTo: Zxid): void {
    const learner = this.#zab.servedLearners?.get(from)
    if (from !== this.#state.id && learner?.stage !== 'synced') return
    const earlier = this.#open.get(from)
    if (earlier !== undefined && earlier.learner === learner) earlier.upTo = upTo
    else this.#open.set(from, { upTo, learner })
  }

  /** Tells every learner when an outage begins, changes or ends, so that its callers learn why they wait. */
  announce(upTo: Zxid, outage: string | undefined): void {
    for (const [id, learner] of this.#zab.servedLearners ?? []) {
      if (learner.stage !== 'synced' || this.#announced.get(learner) === outage) continue
      this.#announced.set(learner, outage)
      this.#state.send(id, { type: 'save-reply', upTo, failure: outage ?? null })
    }
  }

  /** Answers each peer whose answer has changed, and forgets the requests that are fulfilled. */
  answer(upTo: Zxid, why: string | undefined, onOwn: (reply: SaveReply) => void): void {
    const failure = why?.slice(0, maxFailureLength) ?? null
    for (const [id, asked] of this.#open) {
      const { learner, reply: before } = asked
      const isGone = learner !== this.#zab.servedLearners?.get(id)
      if (isGone || upTo >= asked.upTo) this.#open.delete(id)
      if (isGone || (before?.upTo === upTo && before.failure === failure)) continue
      asked.reply = { upTo, failure }
      if (learner === undefined) onOwn(asked.reply)
      else this.#state.send(id, { type: 'save-reply', ...asked.reply })
    }
  }
}
