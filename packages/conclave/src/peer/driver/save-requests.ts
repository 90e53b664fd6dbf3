/**
 * The peer's side of `Session.saved`: passes a session's request to the core, and holds the answer until the bucket has
 * the writes. After a second it answers anyway, so that the session learns why it waits, and nothing needs cancelling.
 */
import type { Event, PeerCore, Zxid } from '@conclave/core/internal'
import type { Clock } from '@conclave/runtime'
import type { SaveProgress, SaveRequest } from '@conclave/zookeeper'
import { isPostgresUrl } from '../../archive/url/postgres-url.ts'
import { Histogram } from './histogram.ts'

const holdMs = 1_000

interface HeldRequest {
  readonly upTo: Zxid
  readonly answer: () => void
}

export class SaveRequests {
  /** Time from a request until its writes are saved, in ms. One request is timed at any moment. */
  readonly durations = new Histogram()
  readonly #peer: { readonly core: PeerCore; readonly clock: Clock }
  readonly #submit: (event: Event) => void
  /** At most one for each session or connection. */
  readonly #held = new Set<HeldRequest>()
  #timed: { readonly upTo: Zxid; readonly sinceMs: number } | undefined

  constructor(
    peer: { readonly core: PeerCore; readonly clock: Clock },
    submit: (event: Event) => void,
  ) {
    this.#peer = peer
    this.#submit = submit
  }

  /** For how long the timed request has been waiting; 0 if none is. */
  get waitingMs(): number {
    return this.#timed === undefined ? 0 : this.#peer.clock.nowMs() - this.#timed.sinceMs
  }

  /** Requests an upload, unless the bucket has the writes. Resolves with `null` if this peer has no bucket. */
  ask({ upTo, waits }: SaveRequest): Promise<SaveProgress | null> {
    const { core, clock } = this.#peer
    const progress = this.#progress()
    if (progress === null || progress.savedUpTo >= upTo) return Promise.resolve(progress)
    // A client can send any number.
    if (upTo <= core.replica.lastApplied) {
      this.#timed ??= { upTo, sinceMs: clock.nowMs() }
      this.#submit({ type: 'save-requested', upTo })
    }
    if (!waits) return Promise.resolve(progress)
    return new Promise((resolve) => {
      const answer = (): void => {
        cancel()
        this.#held.delete(held)
        resolve(this.#progress())
      }
      const held = { upTo, answer }
      const cancel = clock.after(holdMs, answer)
      this.#held.add(held)
    })
  }

  onSaved(savedUpTo: Zxid): void {
    if (this.#timed !== undefined && this.#timed.upTo <= savedUpTo) {
      this.durations.add(this.waitingMs)
      this.#timed = undefined
    }
    for (const { upTo, answer } of this.#held) if (upTo <= savedUpTo) answer()
  }

  /** Answers all requests, so that no timer outlasts the peer. */
  stop(): void {
    for (const { answer } of this.#held) answer()
  }

  #progress(): SaveProgress | null {
    const { archive } = this.#peer.core.inspect()
    if (archive === null) return null
    const { savedUpTo, label, saveFailure } = archive
    const failure = saveFailure === undefined ? '' : ` (${saveFailure})`
    const kind = isPostgresUrl(label) ? 'database' : 'shared storage'
    return { savedUpTo, reason: `the ${kind} ${label} has not confirmed the writes${failure}` }
  }
}
