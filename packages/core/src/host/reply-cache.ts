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
import { packResults, unpackResults, type PackedResults } from './packed-results.ts'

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

/** The reply to a transaction. */
interface PackedAnswer extends PackedResults {
  readonly type: 'packed'
  readonly zxid: Zxid
  /** The data that the transaction has written. Its request was larger. */
  readonly dataBytes: number
}

interface SessionAnswers {
  readonly session: SessionId
  /** By increasing request id. */
  readonly answers: Fifo<{
    readonly requestId: RequestId
    readonly answer: KeptAnswer | PackedAnswer
  }>
  /** The sum of `dataBytes`. */
  dataBytes: number
  /** Number of answers that were dropped before their turn in the eviction queue. */
  droppedCount: number
  /** The last request that was answered before the last call of `age`. */
  agedUpTo: number
}

/** Maximum number of answers of all sessions together. A client has at most 1,024 unanswered requests. */
const maxAnswers = 16_384
/** Maximum size of the results of transactions: 6 MiB, enough for 65,536 creates or sets that are unanswered at once. */
const maxPackedNumbers = 12 * 65_536
/** A client sends nothing while its unanswered requests have this size (`maxSentBytes`). */
const clientWindowBytes = 4 * 1024 * 1024
/** Twice the number of its unanswered requests, so that one client which writes for hours does not fill the cache. */
const clientWindowCount = 2_048

export class ReplyCache {
  readonly #sessions = new Map<SessionId, SessionAnswers>()
  /** The eviction queue: one entry per reply, oldest first. Entries of ended sessions stay until they are evicted. */
  readonly #oldest = new Fifo<SessionAnswers>()
  #packedNumbers = 0

  /** Caches a reply. If the cache is full, evicts the oldest reply of any session. */
  keep(session: SessionId, requestId: RequestId, answer: KeptAnswer): void {
    let kept = this.#sessions.get(session)
    if (kept === undefined) {
      kept = { session, answers: new Fifo(), dataBytes: 0, droppedCount: 0, agedUpTo: 0 }
      this.#sessions.set(session, kept)
    }
    // The client could not have sent this request without the replies before its window.
    while (kept.dataBytes > clientWindowBytes || kept.answers.size >= clientWindowCount) {
      this.#dropFirst(kept)
      kept.droppedCount += 1
    }
    const packed = pack(answer)
    kept.dataBytes += dataBytesOf(packed)
    kept.answers.push({ requestId, answer: packed })
    this.#packedNumbers += numberCountOf(packed)
    this.#oldest.push(kept)
    while (this.#oldest.size > maxAnswers || this.#packedNumbers > maxPackedNumbers) {
      this.#forgetOldest()
    }
  }

  /** Returns the answer to a request, or `undefined` if it is not kept. */
  find(session: SessionId, requestId: RequestId): KeptAnswer | undefined {
    const answers = this.#sessions.get(session)?.answers
    const first = answers?.first
    if (answers === undefined || first === undefined || requestId < first.requestId)
      return undefined
    const found = answers.at(requestId - first.requestId)
    // Catching up by snapshot leaves a gap in the cached ids. The index then misses later replies, which count as lost.
    return found?.requestId === requestId ? unpack(found.answer) : undefined
  }

  /** Forgets the answers of a session that has ended or moved to another peer. */
  forget(session: SessionId): void {
    const answers = this.#sessions.get(session)?.answers
    for (const { answer } of answers ?? []) this.#packedNumbers -= numberCountOf(answer)
    answers?.clear()
    this.#sessions.delete(session)
  }

  /** Drops the replies that were already there at the previous call, of the sessions that `applies` selects. */
  age(applies: (session: SessionId) => boolean): void {
    for (const kept of this.#sessions.values()) {
      if (!applies(kept.session)) continue
      const { answers } = kept
      for (; (answers.first?.requestId ?? Infinity) <= kept.agedUpTo; kept.droppedCount += 1)
        this.#dropFirst(kept)
      kept.agedUpTo = answers.at(Math.max(answers.size - 1, 0))?.requestId ?? 0
    }
  }

  #forgetOldest(): void {
    const kept = this.#oldest.shift()
    if (kept === undefined) return
    if (kept.droppedCount > 0) kept.droppedCount -= 1
    else this.#dropFirst(kept)
    if (kept.answers.size === 0 && this.#sessions.get(kept.session) === kept) {
      this.#sessions.delete(kept.session)
    }
  }

  #dropFirst(kept: SessionAnswers): void {
    const answer = kept.answers.shift()?.answer
    this.#packedNumbers -= numberCountOf(answer)
    kept.dataBytes -= dataBytesOf(answer)
  }
}

function pack(answer: KeptAnswer): KeptAnswer | PackedAnswer {
  if (answer.type !== 'reply' || answer.result.type !== 'transaction') return answer
  const { results } = answer.result
  let dataBytes = 0
  for (const one of results) {
    if (one.type === 'create' || one.type === 'set') dataBytes += one.stat.dataLength
  }
  return { type: 'packed', zxid: answer.zxid, dataBytes, ...packResults(results) }
}

function unpack(answer: KeptAnswer | PackedAnswer): KeptAnswer {
  if (answer.type !== 'packed') return answer
  const result = { type: 'transaction', results: unpackResults(answer) } as const
  return { type: 'reply', call: 0, zxid: answer.zxid, result }
}

/** Returns a lower bound of the size of the request. The results of a batch are shorter than its commands, or small. */
function dataBytesOf(answer: KeptAnswer | PackedAnswer | undefined): number {
  if (answer?.type === 'packed') return answer.dataBytes
  return answer?.type === 'reply' && answer.result.type === 'batch' ? answer.result.data.length : 0
}

function numberCountOf(answer: KeptAnswer | PackedAnswer | undefined): number {
  return answer?.type === 'packed' ? answer.numbers.length : 0
}
