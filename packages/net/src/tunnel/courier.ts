/**
 * Moves packets between a tunnel and its mailbox, one statement at a time. It sends what waits, reads when the bell rings or a
 * poll is due, and repeats a send that has failed. tunnel.ts knows the connections, and so decides how often to poll.
 */
import type { Clock } from '@conclave/runtime'
import { decodeLetter, encodeLetter, type Packet, type Sender } from './letter.ts'
import { farewellMs, maxLetterCount, pollMs, retryMs } from './limits.ts'
import type { Mailbox, OpenMailbox } from './mailbox.ts'

export interface CourierOwner {
  isDormant(): boolean
  /** Returns the pause after a read at this time, if there is no bell. */
  pauseMsAfter(takenMs: number): number
  onPacket(sender: Sender, packet: Packet): void
  /** A read has succeeded, and its packets are delivered. */
  onTaken(tableBytes: number): void
  /** A statement has failed, and none has succeeded for `forMs`. Returns false if the waiting packets are of no more use. */
  onFailure(error: unknown, forMs: number): boolean
}

export class Courier {
  readonly #sender: Sender
  readonly #clock: Clock
  readonly #owner: CourierOwner
  readonly #mailbox: Mailbox
  /** By recipient. The windows of the connections bound it. */
  readonly #waiting = new Map<string, Packet[]>()
  readonly #running: Promise<void>
  #takenMs = -Infinity
  #isRung = false
  #isSending = false
  #isClosing = false
  /** Ends the pause, if there is one. Only `close` ends that after a failure. */
  #pause: { readonly end: () => void; readonly followsFailure: boolean } | undefined

  constructor(sender: Sender, open: OpenMailbox, clock: Clock, owner: CourierOwner) {
    this.#sender = sender
    this.#clock = clock
    this.#owner = owner
    this.#mailbox = open(sender.mailbox, () => {
      this.#isRung = true
      this.#wake()
    })
    this.#running = this.#run()
  }

  post(recipient: string, packet: Packet): void {
    this.#waiting.getOrInsertComputed(recipient, () => []).push(packet)
    this.#wake()
  }

  /** Sends the waiting packets, unless that takes long. */
  async close(): Promise<void> {
    this.#isClosing = true
    this.#pause?.end()
    const { promise: isLate, resolve } = Promise.withResolvers<void>()
    const cancel = this.#clock.after(farewellMs, resolve)
    if (this.#isSending || this.#waiting.size > 0) await Promise.race([this.#running, isLate])
    cancel()
    this.#waiting.clear()
    this.#mailbox.close()
  }

  async #run(): Promise<void> {
    let failingSinceMs: number | undefined
    for (;;) {
      // The packets of one turn of the event loop share a letter.
      await new Promise<void>((resolve) => this.#clock.soon(resolve))
      if (this.#isClosing && this.#waiting.size === 0) return
      const begunMs = this.#clock.nowMs()
      try {
        await this.#exchange()
        failingSinceMs = undefined
        if (this.#waiting.size === 0) await this.#rest(this.#takeInMs, false)
      } catch (error) {
        if (this.#isClosing) return
        failingSinceMs ??= begunMs
        const forMs = this.#clock.nowMs() - failingSinceMs
        const hasHope = this.#owner.onFailure(error, forMs)
        if (!hasHope) this.#waiting.clear()
        await this.#rest(hasHope ? retryMs.first : retryMs.later, true)
      }
    }
  }

  async #exchange(): Promise<void> {
    if (this.#waiting.size > 0) await this.#send()
    if (this.#takeInMs <= 0 && !this.#isClosing) await this.#take()
  }

  async #send(): Promise<void> {
    const batch = new Map(this.#waiting.entries().take(maxLetterCount))
    const letters = new Map<string, Buffer>()
    for (const [recipient, packets] of batch) {
      this.#waiting.delete(recipient)
      letters.set(recipient, encodeLetter(this.#sender, packets))
    }
    this.#isSending = true
    try {
      await this.#mailbox.send(letters, this.#owner.isDormant())
    } catch (error) {
      for (const [recipient, packets] of batch)
        this.#waiting.set(recipient, packets.concat(this.#waiting.get(recipient) ?? []))
      throw error
    } finally {
      this.#isSending = false
    }
  }

  async #take(): Promise<void> {
    this.#isRung = false
    // After a failure, the next read is due at once.
    this.#takenMs = -Infinity
    const letters = await this.#mailbox.take(this.#owner.isDormant())
    this.#takenMs = this.#clock.nowMs()
    if (this.#isClosing) return
    for (const bytes of letters) {
      const letter = decodeLetter(bytes)
      if (letter === null || letter.sender.run === this.#sender.run) continue
      for (const packet of letter.packets) this.#owner.onPacket(letter.sender, packet)
    }
    this.#owner.onTaken(this.#mailbox.tableBytes)
  }

  get #takeInMs(): number {
    if (this.#isRung || this.#takenMs === -Infinity) return 0
    const pauseMs = this.#mailbox.hasBell ? pollMs.bell : this.#owner.pauseMsAfter(this.#takenMs)
    return this.#takenMs + pauseMs - this.#clock.nowMs()
  }

  async #rest(ms: number, followsFailure: boolean): Promise<void> {
    if (ms <= 0 || this.#isClosing) return
    const { promise: isOver, resolve: end } = Promise.withResolvers<void>()
    const cancel = this.#clock.after(ms, end)
    this.#pause = { end, followsFailure }
    await isOver
    this.#pause = undefined
    cancel()
  }

  #wake(): void {
    if (this.#pause?.followsFailure === false) this.#pause.end()
  }
}
