/**
 * What a peer has heard from outside its links: the addresses that discovery returns, the result of the last probe of
 * each, and the last announcement of each directory. It issues lookups and probes, at most one at a time for each
 * address. `formation.ts` decides whom to probe, and how often.
 */
import { formatAddress, type MemberAddress } from '../ensemble/configuration.ts'
import type { DirectoryId } from '../ids.ts'
import type { Outbox } from '../step/outbox.ts'
import type { Announcement, ProbeResult } from '../step/announcement.ts'

/** An announcement, with the address at which its sender is reached. */
export interface Heard extends Announcement {
  readonly atMs: number
}

/** An address that is probed. */
export interface Contact {
  readonly address: MemberAddress
  /** When the last probe began. */
  askedMs: number
  isAsked: boolean
  /** The result of the last probe that has ended, and when that began. */
  last: { readonly result: ProbeResult; readonly askedMs: number } | null
}

/** An announcement is forgotten after this time. It is longer than two pauses between probes. */
const rememberMs = 12_000

export class Roster {
  /** The last addresses that discovery has returned. They stay while it fails. */
  discovered: readonly MemberAddress[] = []
  discoveredMs = -Infinity
  /** Why the last lookup has failed, or `null`. */
  failure: string | null = null
  readonly #outbox: Outbox
  readonly #contacts = new Map<string, Contact>()
  readonly #heard = new Map<DirectoryId, Heard>()
  #lookedUpMs = -Infinity
  #isLookingUp = false

  constructor(outbox: Outbox) {
    this.#outbox = outbox
  }

  /** The last announcement of each other peer. */
  get heard(): readonly Heard[] {
    return [...this.#heard.values()]
  }

  heardOf(directoryId: DirectoryId | undefined): Heard | undefined {
    return directoryId === undefined ? undefined : this.#heard.get(directoryId)
  }

  contactAt(address: MemberAddress): Readonly<Contact> | undefined {
    return this.#contacts.get(formatAddress(address))
  }

  /** Begins a lookup, unless one is running or has begun within `everyMs`. */
  lookUp(nowMs: number, everyMs: number): void {
    if (this.#isLookingUp || nowMs - this.#lookedUpMs < everyMs) return
    this.#isLookingUp = true
    this.#lookedUpMs = nowMs
    this.#outbox.add({ type: 'discover' })
  }

  /** Begins a probe, unless one of this address is running or has begun within `everyMs`. */
  probe(address: MemberAddress, nowMs: number, everyMs: number): void {
    const key = formatAddress(address)
    const contact = this.#contacts.get(key) ?? {
      address,
      askedMs: -Infinity,
      isAsked: false,
      last: null,
    }
    if (contact.isAsked || nowMs - contact.askedMs < everyMs) return
    contact.isAsked = true
    contact.askedMs = nowMs
    this.#contacts.set(key, contact)
    this.#outbox.add({ type: 'probe', address })
  }

  onDiscovered(addresses: readonly MemberAddress[], nowMs: number): void {
    this.#isLookingUp = false
    this.discovered = addresses
    this.discoveredMs = nowMs
    this.failure = null
  }

  onDiscoveryFailed(reason: string): void {
    this.#isLookingUp = false
    this.failure = reason
  }

  onProbed(address: MemberAddress, result: ProbeResult): void {
    const contact = this.#contacts.get(formatAddress(address))
    if (contact === undefined) return
    contact.isAsked = false
    contact.last = { result, askedMs: contact.askedMs }
  }

  /** Notes the announcement of another peer. `reachedAt` stands in for an address that it does not know. */
  hear(announcement: Announcement, reachedAt: MemberAddress | undefined, nowMs: number): void {
    const { directoryId } = announcement
    const address = announcement.address ?? reachedAt ?? this.#heard.get(directoryId)?.address
    this.#heard.set(directoryId, { ...announcement, address, atMs: nowMs })
  }

  /** Forgets old announcements and addresses, so that replicas that are gone take no memory. */
  forgetOld(nowMs: number): void {
    for (const [directoryId, { atMs }] of this.#heard) {
      if (nowMs - atMs > rememberMs) this.#heard.delete(directoryId)
    }
    for (const [key, { askedMs, isAsked }] of this.#contacts) {
      if (!isAsked && nowMs - askedMs > rememberMs) this.#contacts.delete(key)
    }
  }
}
