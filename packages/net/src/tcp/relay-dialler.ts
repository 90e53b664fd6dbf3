/** Dials the relays of other peers, for direct channels. The connections are authenticated like those of a link. */
import type { PeerId } from '@conclave/core/internal'
import type { DialFailure, Stream } from '../stream.ts'
import type { PeerAddress } from '../transport.ts'
import { Attempt, type AttemptOptions, type ProvedConnection } from './attempt.ts'
import { socketStream } from './socket-stream.ts'

/** A platform can remove the name of a stopped replica. */
const vacantErrors: readonly unknown[] = ['ECONNREFUSED', 'ENOTFOUND']

export class RelayDialler {
  readonly #attempts = new Set<Attempt>()
  /** The failed attempts for each peer. They select the next address and the next secret. */
  readonly #failures = new Map<PeerId, number>()
  readonly #onProved: (proved: ProvedConnection) => void

  constructor(onProved: (proved: ProvedConnection) => void) {
    this.#onProved = onProved
  }

  dial(
    addresses: readonly PeerAddress[],
    options: Omit<AttemptOptions, 'purposes'>,
  ): Promise<Stream | DialFailure> {
    const failures = this.#failures.get(addresses[0]?.id ?? 0) ?? 0
    const address = addresses[failures % addresses.length]
    if (address === undefined) return Promise.resolve('unreachable')
    return new Promise((resolve) => {
      let failure: DialFailure = 'unreachable'
      const end = (result: Stream | DialFailure): void => {
        this.#attempts.delete(attempt)
        if (typeof result === 'string') this.#failures.set(address.id, failures + 1)
        resolve(result)
      }
      const attempt: Attempt = new Attempt(
        address,
        { ...options, purposes: () => ['relay'] },
        Math.floor(failures / addresses.length),
        {
          onReached: () => undefined,
          onUnreachable: (systemError) => {
            const isOnlyAddress = addresses.every(({ host, port }) => {
              return host === address.host && port === address.port
            })
            if (isOnlyAddress && vacantErrors.includes(systemError)) failure = 'vacant'
          },
          // The link reports all refusals.
          onRefused: () => undefined,
          onFailed: () => end(failure),
          onProved: (proved) => {
            for (const one of proved.values()) end(this.#streamOf(one))
          },
        },
      )
      this.#attempts.add(attempt)
      attempt.begin()
    })
  }

  close(): void {
    for (const attempt of this.#attempts) attempt.abandon()
  }

  #streamOf(proved: ProvedConnection): Stream | DialFailure {
    const socket = proved.connection.detach()
    if (socket === null) return 'unreachable'
    this.#onProved(proved)
    return socketStream(socket)
  }
}
