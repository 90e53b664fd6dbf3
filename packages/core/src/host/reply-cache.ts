/**
 * Caches recent replies for clients that number their own requests. After a reconnect such a client resends its pending
 * requests, and gets the cached replies instead of a second execution (R4).
 *
 * A restarted peer refills the cache while it replays its log, for all sessions that it hosted before. Clients
 * therefore get their replies even if the peer's process was killed.
 */
import { Fifo } from '../fifo.ts'
import type { RequestId, SessionId } from '../ids.ts'
import type { Refusal } from '../state/request.ts'
import type { Delivery } from '../step/effects.ts'
import type { CallId } from '../step/events.ts'
import type { Zxid } from '../zxid.ts'

/** A cached reply. Its `call` is replaced with the call id of the retry. */
export type KeptAnswer = Extract<Delivery, { readonly type: 'reply' | 'refused' }>

/** Returns the answer to a refused write. `version` is that of the refused znode. */
export function refusedAnswer(
  call: CallId,
  zxid: Zxid,
  { code, path, operation, limit }: Refusal,
  version: number | null,
): KeptAnswer {
  const refusal = { code, path, operation, limit }
  return { type: 'refused', call, zxid, refusal, version }
}

interface SessionAnswers {
  readonly session: SessionId
  /** By increasing request id. */
  readonly answers: Fifo<{ readonly requestId: RequestId; readonly answer: KeptAnswer }>
}

/** Maximum number of answers of all sessions together. A client has at most 1,024 unanswered requests. */
const maxAnswers = 16_384

export class ReplyCache {
  readonly #sessions = new Map<SessionId, SessionAnswers>()
  /** The eviction queue: one entry per reply, oldest first. Entries of ended sessions stay until they are evicted. */
  readonly #oldest = new Fifo<SessionAnswers>()

  /** Caches a reply. If the cache is full, evicts the oldest reply of any session. */
  keep(session: SessionId, requestId: RequestId, answer: KeptAnswer): void {
    let kept = this.#sessions.get(session)
    if (kept === undefined) {
      kept = { session, answers: new Fifo() }
      this.#sessions.set(session, kept)
    }
    kept.answers.push({ requestId, answer })
    this.#oldest.push(kept)
    if (this.#oldest.size > maxAnswers) this.#forgetOldest()
  }

  /** Returns the answer to a request, or `undefined` if it is not kept. */
  find(session: SessionId, requestId: RequestId): KeptAnswer | undefined {
    const answers = this.#sessions.get(session)?.answers
    const first = answers?.first
    if (answers === undefined || first === undefined || requestId < first.requestId)
      return undefined
    const found = answers.at(requestId - first.requestId)
    // Catching up by snapshot leaves a gap in the cached ids. The index then misses later replies, which count as lost.
    return found?.requestId === requestId ? found.answer : undefined
  }

  /** Forgets the answers of a session that has ended or moved to another peer. */
  forget(session: SessionId): void {
    this.#sessions.get(session)?.answers.clear()
    this.#sessions.delete(session)
  }

  #forgetOldest(): void {
    const kept = this.#oldest.shift()
    if (kept === undefined) return
    kept.answers.shift()
    if (kept.answers.size === 0 && this.#sessions.get(kept.session) === kept) {
      this.#sessions.delete(kept.session)
    }
  }
}
