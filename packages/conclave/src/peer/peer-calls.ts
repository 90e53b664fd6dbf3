/** What the calls of a peer have in common in both thread modes: their checks, and the reports of long waits. */
import type { Call, CoordinationError } from '@conclave/core'
import type { Clock } from '@conclave/runtime'
import { resolveCall, type PeerOptions } from '../options/options.ts'
import { refuseAborted } from '../platform/cancellation.ts'
import { WaitReports, type WaitHandler } from '../platform/wait-reports.ts'
import type { InspectedPeer } from './inspection.ts'
import { waitReasonsOf } from './wait-reasons.ts'

export class PeerCalls {
  readonly #peer: { readonly id: number }
  readonly #onWait: WaitHandler | null
  readonly #waitReports: WaitReports
  readonly #tooLate: () => CoordinationError | undefined

  /** `tooLate` returns the error for new calls if the peer is closing, closed or failed. */
  constructor(
    peer: InspectedPeer & { readonly id: number },
    { onWait }: PeerOptions,
    clock: Clock,
    tooLate: () => CoordinationError | undefined,
  ) {
    this.#peer = peer
    this.#onWait = onWait
    this.#tooLate = tooLate
    this.#waitReports = new WaitReports(clock, async () =>
      waitReasonsOf(await peer.inspect({ about: 'status' })),
    )
  }

  /** Checks the options of a call. Throws if the peer is closed or the signal is already aborted. */
  begin(name: string, call: Call | undefined): Call {
    const checked = resolveCall(call)
    const tooLate = this.#tooLate()
    if (tooLate !== undefined) throw tooLate
    refuseAborted(checked, this.#named(name))
    return checked
  }

  /** Settles like `waiting`, and reports why if that takes long. */
  reported<T>(name: string, waiting: Promise<T>, onWait?: WaitHandler): Promise<T> {
    return this.#waitReports.during(this.#named(name), waiting, onWait ?? this.#onWait)
  }

  #named(call: string): string {
    const { id } = this.#peer
    return id === 0 ? `${call} of this peer` : `${call} of peer ${String(id)}`
  }
}
