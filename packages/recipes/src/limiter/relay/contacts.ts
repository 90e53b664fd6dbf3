/**
 * The other processes of a limiter, as the relay shows them. Each gets this one's batches once and in order, also after
 * a gap, and confirms them. One that confirms nothing for about 250 ms is *out of contact*, and nobody waits for it.
 *
 * Invariant: a confirmation counts only together with all batches that its sender has sent before it.
 *
 * Time is counted in ticks of a timer, so a process that was blocked itself does not blame the others.
 */
import type { Delta } from '../counting/messages.ts'
import type { Ask, Batch, CatchUp, Logged, Message } from './messages.ts'
import type { Report } from './orphans.ts'
import { SentBatches, type Outgoing } from './sent-batches.ts'

export const tickMs = 20
export const silentTicks = 12
/** How long a missing batch may still be on its way, before this process asks for it. */
const wantTicks = 3
/** A process that is silent for this long has probably crashed, so no batch is kept for it. */
const absentMs = 300_000
const maxFormerCount = 1_000

/** Another process. */
export class Contact {
  readonly id: string
  /** The number of its last batch that this process has; -1 until it has sent its first catch-up. */
  received = -1
  /** The highest number of its batches that any process is known to have. */
  announced = 0
  /** The number of this process's last batch that it has. */
  confirmed = -1
  /** Its last message in the topic that counts. The relay carries all later takes. */
  logged: Logged = [Infinity, false]
  isInContact = true
  /** True once it has said goodbye, after which it logs its last takes. */
  hasLeft = false
  sinceTick = 0
  heardMs = 0

  constructor(id: string) {
    this.id = id
  }
}

/** What the contacts need of their process. */
export interface ContactsHost {
  readonly id: string
  nowMs(): number
  /** Broadcasts a message. It may be lost, and then `onGap` follows in the processes that lack it. */
  publish(message: Message): void
  /** Calls `onTick` after `tickMs`. */
  startTick(): void
  /** Returns what has happened since the last batch, if anything has. */
  takeBatch(): Outgoing | undefined
  /** Returns all takes that are not in the topic, for a newcomer. */
  unlogged(): { readonly logged: Logged; readonly deltas: Delta[] }
  /** Returns the takes of other processes that are not in the topic, for a newcomer. */
  relayed(): Delta[]
  /** Another process has sent its first catch-up. */
  onReport(report: Report): void
  /** Returns the number of a process's last message that this one has read in the topic. */
  readUpTo(id: string): number
  hasOpenAsks(): boolean
  openAsks(): Ask[]
  onBatch(from: Contact, batch: Batch, ageMs: number): void
  /** The open asks of that process no longer count. */
  dropAsks(from: Contact): void
  /** A confirmation, a batch or a tick has come. */
  onProgress(): void
}

export class Contacts {
  readonly sentBatches = new SentBatches()
  /** The Lamport time. */
  time = 0
  tick = 0
  /** The number of processes in contact, including this one. */
  count = 1
  /** True if one of them has sent batches that this process lacks. */
  isBehind = false
  readonly #host: ContactsHost
  readonly #all = new Map<string, Contact>()
  /** Those that have left or stayed silent, the earliest first. Their last messages in the topic must not count again. */
  readonly #former = new Map<string, Contact>()
  /** The number of the last batch that all in contact have. A process that returns can lower it. */
  #confirmedUpTo = 0
  #isTicking = false
  #owesAnswer = false
  #wantTick = Infinity
  #hasGap = false

  constructor(host: ContactsHost) {
    this.#host = host
  }

  get isAlone(): boolean {
    return this.#all.size === 0
  }

  /** The number of other processes whose earlier takes this one has in full. */
  get knownCount(): number {
    const isKnown = ({ id, received, logged: [number, isInFlight] }: Contact): boolean =>
      received >= 0 && (!isInFlight || this.#host.readUpTo(id) >= number)
    return [...this.#all.values()].filter(isKnown).length
  }

  /** Returns true if the relay has carried the takes of this message of the topic. */
  covers(id: string, number: number): boolean {
    return number > ((this.#all.get(id) ?? this.#former.get(id))?.logged[0] ?? Infinity)
  }

  /** Returns true if all processes in contact have this batch. */
  isConfirmed(number: number): boolean {
    return number <= this.#confirmedUpTo
  }

  /** Announces this process, and asks the others for their takes. */
  greet(): void {
    this.flush()
    this.#send({ wants: true })
  }

  /** Sends the next batch, if there is one. With `isProbe`, an empty one must show who still answers. */
  flush(isProbe = false): void {
    const outgoing = this.#host.takeBatch() ?? (isProbe ? probe() : undefined)
    if (outgoing === undefined) return
    this.sentBatches.add(outgoing, this.#host.nowMs(), this.tick)
    if (!this.isAlone) this.#send({ batch: outgoing.batch })
    this.#update()
  }

  leave(): void {
    this.flush()
    if (!this.isAlone) this.#send({ leaves: true })
    for (const contact of this.#all.values()) this.#retire(contact)
    this.#update()
  }

  requestTick(): void {
    if (this.#isTicking) return
    this.#isTicking = true
    this.#host.startTick()
  }

  onTick(): void {
    this.#isTicking = false
    this.tick += 1
    // An ask that awaits an earlier one must notice if the process of that one falls silent.
    this.flush(this.#host.hasOpenAsks() && this.isConfirmed(this.sentBatches.lastNumber))
    const nowMs = this.#host.nowMs()
    for (const contact of this.#all.values()) {
      if (contact.isInContact && this.#isSilent(contact)) {
        contact.isInContact = false
        this.#host.dropAsks(contact)
      }
      if (!contact.isInContact && nowMs - contact.heardMs > absentMs) this.#retire(contact)
    }
    if (this.tick >= this.#wantTick) this.#maybeWant()
    if (this.#owesAnswer) this.#send({})
    this.#update()
    this.#host.onProgress()
  }

  onGap(): void {
    this.#hasGap = true
    this.#wantSoon()
  }

  onMessage(message: Message): void {
    const { from, number, batch, catchUp } = message
    const { id } = this.#host
    if (from === id) return
    const contact = this.#contactOf(from)
    contact.heardMs = this.#host.nowMs()
    contact.announced = Math.max(contact.announced, number)
    this.time = Math.max(this.time, message.time)
    if (catchUp?.to === id) this.#onCatchUp(contact, number, catchUp)
    else if (batch !== undefined && number === contact.received + 1) {
      contact.received = number
      this.#owesAnswer = true
      this.#host.onBatch(contact, batch, 0)
    }
    const own = message.has.find(([other]) => other === id)?.[1]
    if (number > contact.received) this.#wantSoon()
    else this.#onConfirmed(contact, own ?? -1, message.has)
    contact.hasLeft ||= message.leaves === true
    if (message.leaves) this.#retire(contact)
    // Nothing would end the wait for them.
    else if (!contact.isInContact) this.#host.dropAsks(contact)
    this.#update()
    this.#host.onProgress()
    if (message.wants || (catchUp?.to === id && own === undefined)) this.#sendCatchUp(from, own)
    // Only an ask and a catch-up have a caller that waits. Other confirmations share the next message.
    else if (catchUp?.to === id || (batch?.asks.length ?? 0) > 0) this.#answer()
  }

  #contactOf(id: string): Contact {
    const known = this.#all.get(id)
    if (known !== undefined) return known
    const contact = this.#former.get(id) ?? new Contact(id)
    this.#former.delete(id)
    this.#all.set(id, contact)
    contact.sinceTick = this.tick
    return contact
  }

  #retire(contact: Contact): void {
    contact.isInContact = false
    this.#host.dropAsks(contact)
    this.#all.delete(contact.id)
    this.#former.set(contact.id, contact)
    if (this.#former.size > maxFormerCount)
      this.#former.delete(this.#former.keys().next().value ?? '')
  }

  #onCatchUp(contact: Contact, number: number, { parts, asks, logged, relayed }: CatchUp): void {
    const isFirst = contact.received < 0
    // Ignore an answer to an earlier state of this process, and one that the topic has overtaken.
    if (isFirst !== (logged !== undefined) || number < contact.received) return
    if (logged !== undefined && this.#host.readUpTo(contact.id) > logged[0]) return
    contact.logged = logged ?? contact.logged
    for (const [own, ageMs, deltas] of parts) {
      if (own > contact.received)
        this.#host.onBatch(contact, { deltas, asks: [], decided: [] }, ageMs)
    }
    this.#host.dropAsks(contact)
    this.#host.onBatch(contact, { deltas: [], asks, decided: [] }, 0)
    contact.received = number
    this.#owesAnswer = true
    if (relayed === undefined) return
    const own = parts.flatMap(([, , deltas]) => deltas)
    this.#host.onReport({ from: contact.id, sentMs: this.#host.nowMs(), own, relayed })
  }

  #onConfirmed(contact: Contact, own: number, has: Message['has']): void {
    contact.confirmed = Math.max(contact.confirmed, Math.min(own, this.sentBatches.lastNumber))
    contact.isInContact ||= !this.#isSilent(contact)
    for (const [id, number] of has) {
      const third = this.#all.get(id)
      if (third !== undefined) third.announced = Math.max(third.announced, number)
    }
  }

  #isSilent({ confirmed, sinceTick }: Contact): boolean {
    if (confirmed >= this.sentBatches.lastNumber) return false
    return this.tick - Math.max(sinceTick, this.sentBatches.tickOf(confirmed + 1)) >= silentTicks
  }

  /** `from` is the number of this process's last batch that the other one has. */
  #sendCatchUp(to: string, from: number | undefined): void {
    this.flush()
    const { sentBatches } = this
    const asks = this.#host.openAsks()
    if (from !== undefined)
      return this.#send({
        catchUp: { to, parts: sentBatches.after(from, this.#host.nowMs()), asks },
      })
    const { logged, deltas } = this.#host.unlogged()
    const senders = [...this.#all.values(), ...this.#former.values()].filter(
      ({ received, hasLeft }) => received >= 0 && !hasLeft,
    )
    const relayed = { from: senders.map(({ id }) => id), deltas: this.#host.relayed() }
    this.#send({
      catchUp: { to, parts: [[sentBatches.lastNumber, 0, deltas]], asks, logged, relayed },
    })
  }

  #answer(): void {
    this.flush()
    if (this.#owesAnswer) this.#send({})
  }

  #wantSoon(): void {
    this.#wantTick = Math.min(this.#wantTick, this.tick + wantTicks)
    this.requestTick()
  }

  #maybeWant(): void {
    const lacks = [...this.#all.values()].some(({ received, announced }) => received < announced)
    if (lacks || this.#hasGap) this.#send({ wants: true })
    this.#wantTick = Infinity
    this.#hasGap = false
  }

  /** Every message confirms, so the takes that precede it must have been sent: flush first. */
  #send(content: Partial<Message>): void {
    const has: Message['has'] = []
    for (const { id, received } of this.#all.values()) if (received >= 0) has.push([id, received])
    this.#owesAnswer = false
    const { id: from } = this.#host
    this.#host.publish({
      from,
      number: this.sentBatches.lastNumber,
      time: this.time,
      has,
      ...content,
    })
  }

  #update(): void {
    const { sentBatches } = this
    let [inContactUpTo, allUpTo] = [sentBatches.lastNumber, sentBatches.lastNumber]
    this.count = 1
    this.isBehind = false
    for (const { isInContact, confirmed, received, announced } of this.#all.values()) {
      allUpTo = Math.min(allUpTo, confirmed)
      if (!isInContact) continue
      inContactUpTo = Math.min(inContactUpTo, confirmed)
      this.count += 1
      this.isBehind ||= received < announced
    }
    this.#confirmedUpTo = inContactUpTo
    sentBatches.confirm(inContactUpTo, allUpTo)
    if (this.#owesAnswer || this.#wantTick < Infinity || inContactUpTo < sentBatches.lastNumber)
      this.requestTick()
  }
}

function probe(): Outgoing {
  return { batch: { deltas: [], asks: [], decided: [] }, onConfirmed: () => undefined }
}
