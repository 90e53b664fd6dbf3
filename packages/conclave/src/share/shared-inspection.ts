/**
 * Answers the queries of health probes, metrics and the dashboard in any process that shares a peer, by forwarding them
 * to the process that hosts the peer. Each process has the last word on its own health, so that a move of the peer to
 * another process does not take all processes out of service.
 */
import { CoordinationError, messageOf } from '@conclave/core/internal'
import type { Call } from '@conclave/core'
import {
  healthOfEnded,
  isOutOfService,
  type Health,
  type Query,
} from '../peer/monitoring/inspection.ts'
import type { Status } from '../peer/api/peer.ts'
import type { Metrics } from '../peer/monitoring/metrics.ts'
import type { HostRequests } from '../http/host-requests.ts'
import type { PeerKeeper } from './peer-keeper.ts'

/** The query timeout: enough for a typical move of the peer, and below Prometheus' scrape timeout of 10 s. */
const answerMs = 5_000
/** A process is no longer ready if no process has run the peer for this long. */
const maxMoveMs = 30_000

export class SharedInspection {
  /** The server id that the peer last reported. */
  id: number
  /** True once the peer was ready, in whichever process. */
  wasReady = false
  readonly #requests: HostRequests
  readonly #keeper: Pick<PeerKeeper, 'place' | 'failure' | 'nowhereMs' | 'fatal'>
  readonly #closed: AbortSignal

  constructor(
    id: number,
    requests: HostRequests,
    keeper: Pick<PeerKeeper, 'place' | 'failure' | 'nowhereMs' | 'fatal'>,
    closed: AbortSignal,
  ) {
    this.id = id
    this.#requests = requests
    this.#keeper = keeper
    this.#closed = closed
  }

  /** Waits until the peer is `ready()`, even if it moves to another process in the meantime. */
  async ready(call: Call): Promise<void> {
    this.id = ((await this.#ask({ about: 'ready' }, call)) as Status).id
    this.wasReady = true
  }

  async inspect(query: Query): Promise<unknown> {
    if (query.about === 'health') return this.#health()
    const found = await this.#ask(query, { timeoutMs: answerMs })
    if (query.about === 'status' || query.about === 'metrics') this.id = (found as Status).id
    if (query.about !== 'metrics') return found
    const { values } = found as { readonly values: Metrics['values'] }
    return { id: this.id, values: new Map(values) }
  }

  #ask(query: Query | { readonly about: 'ready' }, call: Call): Promise<unknown> {
    const { about } = query
    const what = about === 'ready' ? 'ready()' : `reading the ${about}`
    const asked = { path: '/v1/inquiry', body: query, isUrgent: about === 'health' }
    return this.#requests.json({ ...asked, what: `${what} of this replica` }, call)
  }

  /**
   * Returns the health as seen from this process. Never rejects. While no process hosts the peer, a process that was
   * ready stays ready for up to `maxMoveMs`.
   */
  async #health(): Promise<Health> {
    try {
      const health = (await this.#ask({ about: 'health' }, { timeoutMs: answerMs })) as Health
      this.wasReady ||= health.isReady
      // A reopened peer does not know that it was ready before, so rely on `wasReady`.
      const isReady = this.wasReady && !isOutOfService(health)
      return { isReady, hasFailed: false, reason: health.reason }
    } catch (error) {
      if (this.#closed.aborted) return healthOfEnded(this.#closed.reason as CoordinationError)
      const { place, failure, nowhereMs, fatal } = this.#keeper
      if (fatal.aborted) return healthOfEnded(fatal.reason as CoordinationError)
      const reason = messageOf(error)
      // The peer's thread hangs. Only the hosting process reports a failure, because only its restart helps.
      if (error instanceof CoordinationError && error.code === 'TIMEOUT') {
        return { isReady: false, hasFailed: place === 'here', reason }
      }
      return {
        isReady: this.wasReady && nowhereMs < maxMoveMs,
        hasFailed: false,
        reason: `no process runs the peer: ${failure ?? reason}`,
      }
    }
  }
}
