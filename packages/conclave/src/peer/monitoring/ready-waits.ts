/** Tracks the calls that wait until the peer is ready. If one times out, its error says why the peer is not ready. */
import { CoordinationError } from '@conclave/core/internal'
import type { Call } from '@conclave/core'
import type { Clock } from '@conclave/runtime'
import { cancellationError, onCancelled } from '../../platform/cancellation.ts'
import type { Status } from '../api/peer.ts'
import { explainedReason } from './explained-reason.ts'
import { refusalsOfMembers } from './refused-links.ts'

interface ReadyWait {
  readonly resolve: () => void
  readonly reject: (error: CoordinationError) => void
  release: (() => void) | undefined
}

export class ReadyWaits {
  readonly #clock: Clock
  readonly #statusOf: () => Status
  readonly #waits = new Set<ReadyWait>()

  constructor(clock: Clock, statusOf: () => Status) {
    this.#clock = clock
    this.#statusOf = statusOf
  }

  /** Resolves at the next `resolveAll()`. `name` is the method that waits, for the error. */
  add(name: 'ready()' | 'handOver()', call: Call): Promise<void> {
    return new Promise((resolve, reject) => {
      const wait: ReadyWait = { resolve, reject, release: undefined }
      this.#waits.add(wait)
      wait.release = onCancelled(call, this.#clock, (cancellation) => {
        this.#waits.delete(wait)
        const status = this.#statusOf()
        const what = `${name} of peer ${String(status.id)}`
        const cause = cancellation.cause ?? refusalOf(status)
        reject(
          cancellationError({ ...cancellation, cause }, what, {
            outcome: 'not-applied',
            so: whyNotReady(status),
          }),
        )
      })
    })
  }

  resolveAll(): void {
    for (const { resolve, release } of this.#take()) {
      release?.()
      resolve()
    }
  }

  rejectAll(error: CoordinationError): void {
    for (const { reject, release } of this.#take()) {
      release?.()
      reject(error)
    }
  }

  #take(): readonly ReadyWait[] {
    const waits = [...this.#waits]
    this.#waits.clear()
    return waits
  }
}

/** Says why the peer is not ready, as far as it knows. */
export function whyNotReady(status: Status): string {
  const { role, phase, silentVoters, members } = status
  const parts = [explainedReason(status)]
  const missing = silentVoters.filter((id) => !members.some((one) => one.id === id && one.hasLeft))
  if (missing.length > 0) {
    const voters = missing.map((id) => {
      const member = members.find((one) => one.id === id)
      const at = member?.host === undefined ? '' : ` at ${member.host}:${String(member.port)}`
      return `${String(id)}${at}`
    })
    parts.push(`no link to voter ${voters.join(', ')}`)
  }
  parts.push(...refusalsOfMembers(status))
  return `${parts.join('; ')} (it is ${role}, in ${phase})`
}

function refusalOf(status: Status): CoordinationError | undefined {
  const [first] = refusalsOfMembers(status)
  return first === undefined ? undefined : new CoordinationError('PEER_REFUSED', first)
}
