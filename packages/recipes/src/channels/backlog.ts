/**
 * The messages that wait for busy listeners. All listeners of an app share one budget, in which a message counts once.
 * Beyond it, those that are furthest behind lose their backlogs, so a slow listener costs a faster one nothing.
 */
import type { GapReason } from '../topic/read-on.ts'

export const maxWaitingBytes = 16 * 1024 * 1024
/** The memory of a message besides its bytes, and that of its place in one backlog. */
const overhead = { message: 256, link: 48 }

/** Why a listener may have missed messages: as for a topic, or `overflow` if the listener was too slow. */
export type ChannelGapReason = GapReason | 'overflow'

/**
 * Why a listener of direct channels may have missed messages. `disconnected`: a connection has broken. `reconnected`: it is
 * back, and messages may have been published meanwhile. `overflow`: the listener, its process or its replica was too slow.
 */
export type DirectGapReason = 'disconnected' | 'reconnected' | 'overflow'

/** An encoded message, with the number of backlogs that hold it. */
export interface WaitingMessage {
  readonly bytes: Uint8Array
  readonly channel: string
  readonly decode: (bytes: Uint8Array) => unknown
  holderCount: number
}

export type Waiting = WaitingMessage | ChannelGapReason | DirectGapReason

interface Link {
  readonly item: Waiting
  next: Link | undefined
}

/** The queue of one listener. */
export class Backlog {
  /** The memory that this backlog would need alone. */
  bytes = 0
  /** Such as `channels users`. */
  readonly name: string
  readonly #budget: BacklogBudget
  #first: Link | undefined
  #last: Link | undefined

  constructor(name: string, budget: BacklogBudget) {
    this.name = name
    this.#budget = budget
  }

  push(item: Waiting): void {
    // Gaps in a row are one gap, so they need no budget.
    if (typeof item === 'string' && typeof this.#last?.item === 'string') return
    const link = { item, next: undefined }
    if (this.#last === undefined) this.#first = link
    else this.#last.next = link
    this.#last = link
    if (typeof item === 'string') return
    item.holderCount += 1
    this.bytes += sizeOf(item)
    this.#budget.onChanged(this, item.holderCount === 1 ? sizeOf(item) : overhead.link)
  }

  shift(): Waiting | undefined {
    const item = this.#first?.item
    this.#first = this.#first?.next
    if (this.#first === undefined) this.#last = undefined
    if (typeof item !== 'object') return item
    item.holderCount -= 1
    this.bytes -= sizeOf(item)
    this.#budget.onChanged(this, item.holderCount === 0 ? -sizeOf(item) : -overhead.link)
    return item
  }

  clear(): void {
    while (this.#first !== undefined) this.shift()
  }
}

export class BacklogBudget {
  readonly #filled = new Set<Backlog>()
  readonly #onOverflow: (name: string) => void
  readonly #maxBytes: number
  #bytes = 0

  constructor(onOverflow: (name: string) => void, maxBytes = maxWaitingBytes) {
    this.#maxBytes = maxBytes
    this.#onOverflow = onOverflow
  }

  onChanged(backlog: Backlog, addedBytes: number): void {
    this.#bytes += addedBytes
    if (backlog.bytes > 0) this.#filled.add(backlog)
    else this.#filled.delete(backlog)
  }

  /** If the budget is exceeded, replaces the longest backlogs with gaps. It frees a quarter, so that it seldom sorts. */
  maybeShed(): void {
    if (this.#bytes <= this.#maxBytes) return
    const names = new Set<string>()
    for (const backlog of [...this.#filled].sort((a, b) => b.bytes - a.bytes)) {
      if (this.#bytes <= this.#maxBytes * 0.75) break
      backlog.clear()
      backlog.push('overflow')
      names.add(backlog.name)
    }
    for (const name of names) this.#onOverflow(name)
  }
}

function sizeOf({ bytes }: WaitingMessage): number {
  return bytes.length + overhead.message + overhead.link
}
