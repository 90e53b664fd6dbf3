/** Callers of `reached()` that wait until a zxid is applied. */
import type { Call, CoordinationError } from '@conclave/core'
import type { Zxid } from '@conclave/core/internal'
import type { Clock } from '@conclave/runtime'
import { cancellationError, onCancelled } from '../../platform/cancellation.ts'

interface ReachedWait {
  readonly zxid: Zxid
  readonly what: string
  readonly resolve: () => void
  readonly reject: (error: CoordinationError) => void
  release: (() => void) | undefined
}

export class ReachedWaits {
  readonly #clock: Clock
  readonly #waits = new Set<ReachedWait>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  get size(): number {
    return this.#waits.size
  }

  /** Resolves once `onApplied` gets `zxid` or a later one. */
  add(zxid: Zxid, what: string, call: Call | undefined): Promise<void> {
    return new Promise((resolve, reject) => {
      const wait: ReachedWait = { zxid, what, resolve, reject, release: undefined }
      this.#waits.add(wait)
      wait.release = onCancelled(call, this.#clock, (cancellation) => {
        this.#waits.delete(wait)
        reject(
          cancellationError(cancellation, what, {
            outcome: 'not-applied',
            so: 'it is not applied here yet',
          }),
        )
      })
    })
  }

  /** Resolves all callers that wait for `lastApplied` or less. Returns whether others still wait. */
  onApplied(lastApplied: Zxid): boolean {
    for (const wait of this.#waits) {
      if (wait.zxid > lastApplied) continue
      this.#waits.delete(wait)
      wait.release?.()
      wait.resolve()
    }
    return this.#waits.size > 0
  }

  rejectAll(errorOf: (what: string) => CoordinationError): void {
    for (const wait of this.#waits) {
      wait.release?.()
      wait.reject(errorOf(wait.what))
    }
    this.#waits.clear()
  }
}
