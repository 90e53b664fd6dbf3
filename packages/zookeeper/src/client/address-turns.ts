/**
 * Rotates through the IP addresses of a host name, which may resolve to a whole ensemble, or to both IPv4 and IPv6.
 * Each connection starts with the next address, so the client does not get stuck on a server that accepts connections
 * and then closes them.
 */
import type { LookupFunction, TcpSocketConnectOpts } from 'node:net'

/** Connect timeout per address, after which Node tries the next. Doubles until a connection opens. */
const firstAttemptMs = 250
const maxAttemptMs = 2_000

export class AddressTurns {
  readonly #lookup: LookupFunction
  #turn = 0
  #attemptMs = firstAttemptMs

  constructor(lookup: LookupFunction) {
    this.#lookup = lookup
  }

  /** Returns the options for the next connection. */
  next(): Pick<TcpSocketConnectOpts, 'lookup' | 'autoSelectFamilyAttemptTimeout'> {
    const turn = this.#turn
    const attemptMs = this.#attemptMs
    this.#turn += 1
    // The network may be too slow for the initial timeout.
    this.#attemptMs = Math.min(2 * attemptMs, maxAttemptMs)
    return { lookup: this.#lookupFrom(turn), autoSelectFamilyAttemptTimeout: attemptMs }
  }

  /** Resets the timeout after a successful connect. */
  onOpen(): void {
    this.#attemptMs = firstAttemptMs
  }

  #lookupFrom(turn: number): LookupFunction {
    return (host, options, callback) => {
      this.#lookup(host, { ...options, all: true }, (error, found) => {
        if (error !== null || typeof found === 'string') {
          callback(error, found)
          return
        }
        const start = turn % found.length
        const addresses = [...found.slice(start), ...found.slice(0, start)]
        // Node wants a single address if the application has disabled `autoSelectFamily`.
        if (options.all === true) callback(null, addresses)
        else callback(null, addresses[0]?.address ?? '', addresses[0]?.family)
      })
    }
  }
}
