/**
 * Tells when a new process has the takes of all others. The relay says only how many there are. A later process could
 * stand in for an earlier one in that number, so they are counted again after their takes have come.
 */
import { silentTicks, type Contacts } from './contacts.ts'

export interface ArrivalHost {
  /** Calls back with the number of other processes that listen now. */
  countOthers(onAnswer: (count: number) => void): void
  /** True once this process has the takes that are in the topic. */
  hasReadTopic(): boolean
  /** Called once this process has the takes of all others, or has given up on them. */
  onArrived(): void
}

export class Arrival {
  /** Callers wait for the arrival and for the topic, but not beyond the first `silentTicks`. */
  holdsCallers = true
  readonly #host: ArrivalHost
  readonly #contacts: Contacts
  /** The number of other processes at the last count; `undefined` while they are being counted. */
  #otherCount: number | undefined
  /** The tick at which it gives up on them; `undefined` before `begin`, and after the arrival. */
  #untilTick: number | undefined
  #hasArrived = false

  constructor(host: ArrivalHost, contacts: Contacts) {
    this.#host = host
    this.#contacts = contacts
    contacts.requestTick()
  }

  /** Call it once this process listens. */
  begin(): void {
    this.#untilTick = this.#contacts.tick + silentTicks
    this.#contacts.greet()
    this.#count()
  }

  /** Call it after each message and tick. */
  check(): void {
    if (!this.holdsCallers && this.#untilTick === undefined) return
    const contacts = this.#contacts
    if (contacts.tick >= silentTicks || (this.#hasArrived && this.#host.hasReadTopic()))
      this.holdsCallers = false
    if (contacts.tick >= (this.#untilTick ?? Infinity)) return this.end()
    if (contacts.knownCount >= (this.#otherCount ?? Infinity)) this.#count()
    contacts.requestTick()
  }

  end(): void {
    this.#hasArrived = true
    this.#untilTick = undefined
    this.#otherCount = undefined
    this.#host.onArrived()
  }

  #count(): void {
    const { knownCount } = this.#contacts
    this.#otherCount = undefined
    this.#contacts.requestTick()
    this.#host.countOthers((count) => {
      if (this.#untilTick === undefined) return
      if (knownCount >= count) return this.end()
      this.#otherCount = count
      this.check()
    })
  }
}
