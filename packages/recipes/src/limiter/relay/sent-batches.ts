/** The batches that a process has sent. It keeps them until all others have confirmed them, to send them again after a gap. */
import type { Delta } from '../counting/messages.ts'
import type { Batch, CatchUp } from './messages.ts'

/** Bounds the batches and their deltas together, to about 5 MB. A process that has missed more never counts the oldest. */
const maxItems = 20_000

/** A batch that is about to be sent. */
export interface Outgoing {
  readonly batch: Batch
  /** Called once all processes in contact have it. */
  readonly onConfirmed: () => void
}

interface Sent {
  readonly deltas: Delta[]
  readonly atMs: number
  readonly tick: number
  readonly onConfirmed: () => void
}

export class SentBatches {
  /** The number of the latest batch. They count from 1. */
  lastNumber = 0
  readonly #kept = new Map<number, Sent>()
  #firstNumber = 1
  #confirmedUpTo = 0
  #itemCount = 0
  #unconfirmedCount = 0

  /** True if callers must wait for a confirmation, because they are faster than the others can follow. */
  get isFull(): boolean {
    return this.#unconfirmedCount > maxItems
  }

  add({ batch: { deltas }, onConfirmed }: Outgoing, atMs: number, tick: number): void {
    this.#kept.set((this.lastNumber += 1), { deltas, atMs, tick, onConfirmed })
    this.#itemCount += 1 + deltas.length
    this.#unconfirmedCount += 1 + deltas.length
  }

  /** Returns the tick in which a batch was sent; `-Infinity` if it is no longer kept. */
  tickOf(number: number): number {
    return this.#kept.get(number)?.tick ?? -Infinity
  }

  /** Returns the deltas of the batches after this number. */
  after(number: number, nowMs: number): CatchUp['parts'] {
    return [...this.#kept]
      .filter(([own]) => own > number)
      .map(([own, { atMs, deltas }]) => [own, Math.floor(nowMs - atMs), deltas])
  }

  /** Notes how far the processes in contact have confirmed, and how far all have that may return. */
  confirm(inContactUpTo: number, allUpTo: number): void {
    while (this.#confirmedUpTo < inContactUpTo) {
      const sent = this.#kept.get((this.#confirmedUpTo += 1))
      this.#unconfirmedCount -= 1 + (sent?.deltas.length ?? 0)
      sent?.onConfirmed()
    }
    for (; this.#firstNumber <= this.#confirmedUpTo; this.#firstNumber += 1) {
      if (this.#firstNumber > allUpTo && this.#itemCount <= maxItems) return
      this.#itemCount -= 1 + (this.#kept.get(this.#firstNumber)?.deltas.length ?? 0)
      this.#kept.delete(this.#firstNumber)
    }
  }
}
