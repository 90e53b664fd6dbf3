/**
 * Tries to reach one listed peer until it is stopped: opens the connections, runs their handshakes, and
 * tries again if any of them fails. The delay doubles each time, with jitter.
 *
 * The peer with the larger id dials both connections of a link, so that a pair never makes two links. The peer with the
 * smaller id only knocks: after both have proved their identity, its connection asks the other side to dial now. So a
 * restarted peer need not wait for the other side's backoff. If the knock is refused because the other side does not
 * list this peer, this peer dials the link itself, despite its smaller id.
 *
 * A peer can have several addresses, for example if it has moved to another machine. Each failure changes to
 * the next one.
 */
import { describeAddress, formatAddress, mailboxAt } from '@conclave/core/internal'
import type { CancelTimer } from '@conclave/runtime'
import { Attempt, type AttemptOptions, type ProvedConnection } from './attempt.ts'
import { randomFraction, type RandomBytes } from '../entropy.ts'
import type { Purpose } from '../handshake/hello.ts'
import type { RefusalFacts } from '../refusal.ts'
import type { PeerAddress } from '../transport.ts'

/** The addresses of one peer, at least one. The first is tried first. */
export type PeerAddresses = readonly [PeerAddress, ...PeerAddress[]]

export interface DiallerOptions extends AttemptOptions {
  readonly random: RandomBytes
  /** All connections of an attempt are authenticated. The dialler continues to try until it is stopped. */
  readonly onProved: (proved: ReadonlyMap<Purpose, ProvedConnection>) => void
  readonly onRefused: (facts: RefusalFacts, address: string) => void
}

/** How long a peer must be unreachable before that is reported. A restart takes less. */
const unreachableMs = 1_000

export class Dialler {
  readonly #options: DiallerOptions
  #addresses: PeerAddresses
  #attempt: Attempt | null = null
  #cancelWait: CancelTimer | null = null
  /** Attempts since the delay was reset. Each one doubles it. */
  #backoffExponent = 0
  /** All attempts that failed with these addresses. Decides which one is next. */
  #failures = 0
  /** Since when no connection could be opened; `undefined` if the last one could. */
  #unreachableSinceMs: number | undefined

  constructor(addresses: PeerAddresses, options: DiallerOptions) {
    this.#addresses = addresses
    this.#options = options
  }

  get hosts(): readonly string[] {
    return this.#addresses.map(({ host }) => host)
  }

  /** True if it dials through the database. */
  get isIndirect(): boolean {
    return mailboxAt(this.#addresses[0]) !== undefined
  }

  /** Changes the addresses for later attempts. Returns false if they are the same. */
  readdress(addresses: PeerAddresses): boolean {
    const shown = (all: PeerAddresses): string => all.map(formatAddress).join()
    if (shown(addresses) === shown(this.#addresses)) return false
    this.#addresses = addresses
    this.#failures = 0
    this.#unreachableSinceMs = undefined
    return true
  }

  /** Resets the delay. */
  forgetFailures(): void {
    this.#backoffExponent = 0
  }

  /** Resets the delay and tries at once, unless an attempt is running. */
  dialNow(): void {
    this.forgetFailures()
    if (this.#attempt !== null) return
    this.#cancelWait?.()
    this.#cancelWait = null
    this.#dial()
  }

  /** Tries after the delay, unless an attempt is running or planned. */
  dialLater(): void {
    if (this.#attempt !== null || this.#cancelWait !== null) return
    const { clock, random, limits } = this.#options
    const backoffMs = Math.min(
      limits.maxBackoffMs,
      limits.minBackoffMs * 2 ** this.#backoffExponent,
    )
    this.#backoffExponent = Math.min(this.#backoffExponent + 1, 30)
    // At least half of the delay, so that it has an effect. The rest is random, so that peers do not try
    // at the same time.
    const delayMs = backoffMs * (0.5 + randomFraction(random) / 2)
    this.#cancelWait = clock.after(delayMs, () => {
      this.#cancelWait = null
      this.#dial()
    })
  }

  /** Ends the attempt and the delay. `dialNow` and `dialLater` begin again. */
  stop(): void {
    this.#cancelWait?.()
    this.#cancelWait = null
    this.#attempt?.abandon()
    this.#attempt = null
  }

  #dial(): void {
    const { onProved, onRefused } = this.#options
    const count = this.#addresses.length
    const address = this.#addresses[this.#failures % count] ?? this.#addresses[0]
    // The failure count selects which of the configured secrets to use. Count per address, so that each address is
    // tried with every secret.
    const failures = Math.floor(this.#failures / count)
    const attempt: Attempt = new Attempt(address, this.#options, failures, {
      onProved: (proved) => {
        if (this.#attempt !== attempt) return
        this.#attempt = null
        // Schedule a retry in case no link results. Establishing the link cancels it with `stop`.
        this.dialLater()
        onProved(proved)
      },
      onFailed: () => {
        if (this.#attempt !== attempt) return
        this.#failures += 1
        this.#attempt = null
        this.dialLater()
      },
      onRefused,
      onReached: () => {
        this.#unreachableSinceMs = undefined
      },
      onUnreachable: (systemError) => this.#onUnreachable(address, systemError),
    })
    this.#attempt = attempt
    attempt.begin()
  }

  #onUnreachable({ id, host, port }: PeerAddress, systemError: string | undefined): void {
    const { clock, factsOf, onRefused } = this.#options
    const nowMs = clock.nowMs()
    this.#unreachableSinceMs ??= nowMs
    if (nowMs - this.#unreachableSinceMs < unreachableMs) return
    const facts = factsOf('UNREACHABLE', id)
    onRefused(
      systemError === undefined ? facts : { ...facts, systemError },
      describeAddress({ host, port }),
    )
  }
}
