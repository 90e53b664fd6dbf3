/**
 * Fetches the values of direct maps from the process that has them. An id begins with the address of its writer, so the usual
 * fetch is one round trip. If the writer has left or has dropped the value, all are asked who has it, and one sends it.
 */
import { TransientMap } from '@conclave/core/internal'
import { Gate } from '../../support/gate.ts'
import { addressLength, silenceMs, type Holders, type Offer, type Wanted } from './holders.ts'

/** The writer sends a value of up to this size at once. For a larger one it names the size, which sets the deadline. */
const smallBytes = 128 * 1024
/** The limit of what this process has asked for at a time. More would overflow a queue of the relay, which all channels share. */
const maxAskedBytes = 8 * 1024 * 1024
/** The slowest transfer that is awaited: 10 MB a second. */
const minBytesPerMs = 10_000

export class Fetcher {
  readonly #holders: Holders
  readonly #gate = new Gate(maxAskedBytes)
  /** By id, so that concurrent reads share a transfer. Bounded by the calls of the application. */
  readonly #running = new TransientMap<string, Promise<Uint8Array | undefined>>()
  /** The size of the transfers in flight whose size is known. Any answer can be behind them. */
  #expectedBytes = 0

  constructor(holders: Holders) {
    this.#holders = holders
  }

  /** Returns the value, or `undefined` if nobody sends it. */
  fetch(wanted: Wanted): Promise<Uint8Array | undefined> {
    const [, , id] = wanted
    const running =
      this.#running.get(id) ?? this.#fetch(wanted).finally(() => this.#running.delete(id))
    this.#running.set(id, running)
    return running
  }

  async #fetch(wanted: Wanted): Promise<Uint8Array | undefined> {
    const holders = this.#holders
    await holders.greeted
    const writer = wanted[2].slice(0, addressLength)
    const bytes =
      (await this.#fetchFrom(writer, wanted, smallBytes)) ??
      (await this.#fetchFrom(undefined, wanted, 0))
    if (bytes === undefined) holders.maybeSearch()
    return bytes
  }

  async #fetchFrom(
    holder: string | undefined,
    wanted: Wanted,
    maxBytes: number,
  ): Promise<Uint8Array | undefined> {
    const offer = await this.#ask(holder, wanted, maxBytes, 0)
    if (typeof offer?.value !== 'number') return offer?.value
    const sent = await this.#ask(offer.holder, wanted, offer.value, offer.value)
    return typeof sent?.value === 'number' ? undefined : sent?.value
  }

  #ask(
    holder: string | undefined,
    wanted: Wanted,
    maxBytes: number,
    expectedBytes: number,
  ): Promise<Offer | undefined> {
    return this.#gate.pass(Math.max(maxBytes, smallBytes), async () => {
      this.#expectedBytes += expectedBytes
      const timeoutMs = silenceMs + Math.ceil(this.#expectedBytes / minBytesPerMs)
      const offer = await this.#holders.ask(holder, wanted, maxBytes, timeoutMs)
      this.#expectedBytes -= expectedBytes
      return offer
    })
  }
}
