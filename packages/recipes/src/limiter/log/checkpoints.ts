/**
 * Keeps the counts of a limiter with `exact: false` beyond the retention of its topic. After each 2 MiB of messages,
 * one process stores all counts in a map. A new process loads them, and skips the messages that they include. ADR 0054
 * has the reasons. The map has these keys:
 *
 *     claim   the number of the last checkpoint that a process has begun
 *     head    the last complete checkpoint
 *     7.0 …   the parts of checkpoint 7
 */
import type { Call } from '@conclave/core'
import type { SharedMap } from '../../map/shared-map.ts'
import { znodeBytes } from '../../topic/limits.ts'
import { bytesOf, type Delta, type Message } from '../counting/messages.ts'

/** The size of the topic. It spans four checkpoint intervals, so no counts are lost if one checkpoint fails. */
export const retainedBytes = 8 * 1024 * 1024
const intervalBytes = retainedBytes / 4
const parts = { bytes: 256 * 1024, maxCount: 64 }
/** Bounds the senders to remember: the topic retains at most this many messages. */
const maxSenders = retainedBytes / znodeBytes

/** The counts of all keys, as deltas that were sent at `sentMs` of the leader's clock. */
export interface Checkpoint {
  readonly sentMs: number
  readonly deltas: readonly Delta[]
}

/** A checkpoint, with the number of each sender's last message that it includes. */
export interface Snapshot extends Checkpoint {
  readonly included: Head['included']
}

interface Head {
  readonly number: number
  readonly partCount: number
  readonly sentMs: number
  readonly included: [sender: string, upTo: number][]
}

export class Checkpoints {
  readonly #map: SharedMap
  /**
   * The number of each sender's last message that the counts of this process include. The least recent sender is first.
   */
  #included = new Map<string, number>()
  /** The claim as this process has last seen it. */
  #claim = 0
  /** The size of the messages since the last attempt to save. */
  #bytes = 0

  constructor(map: SharedMap) {
    this.#map = map
  }

  get isDue(): boolean {
    return this.#bytes >= intervalBytes
  }

  get included(): Head['included'] {
    return [...this.#included]
  }

  /** Returns the number of the sender's last message that was admitted or loaded; 0 if there is none. */
  readUpTo(sender: string): number {
    return this.#included.get(sender) ?? 0
  }

  /** Records a message of the topic. Returns false if the loaded checkpoint includes it. */
  admit([sender, number, , , deltas]: Message): boolean {
    if (number <= this.readUpTo(sender)) return false
    this.#included.delete(sender)
    this.#included.set(sender, number)
    if (this.#included.size > maxSenders)
      this.#included.delete(this.#included.keys().next().value ?? '')
    this.#bytes += deltas.reduce((sum, delta) => sum + bytesOf(delta), znodeBytes)
    return true
  }

  /** Reads the last complete checkpoint. Call it before `admit`. */
  async load(call: Call): Promise<Checkpoint | undefined> {
    for (let tried: number | undefined; ;) {
      const head = (await this.#map.get('head', call)) as Head | undefined
      if (head === undefined || head.number === tried) return undefined
      tried = head.number
      const keys = Array.from({ length: head.partCount }, (_, at) => `${head.number}.${at}`)
      const found = await Promise.all(keys.map((key) => this.#map.get(key, call)))
      // The next checkpoint has replaced this one, or it has expired.
      if (found.includes(undefined)) continue
      this.#claim = head.number
      this.#included = new Map(head.included)
      return { sentMs: head.sentMs, deltas: (found as Delta[][]).flat() }
    }
  }

  /**
   * Stores a checkpoint, unless another process has begun one during this interval. `capture` returns the counts, the
   * most important first.
   */
  async maybeSave(
    capture: () => Promise<Snapshot | undefined>,
    ttlMs: number,
    call: Call,
  ): Promise<void> {
    this.#bytes = 0
    if (!(await this.#tryClaim(call))) return
    const number = this.#claim
    const snapshot = await capture()
    if (snapshot === undefined) return
    const { sentMs, deltas, included } = snapshot
    const all = partsOf(deltas)
    const head: Head = { number, sentMs, partCount: all.length, included }
    await this.#prune(number, call)
    for (const [at, part] of all.entries())
      await this.#map.set(`${number}.${at}`, part, { ...call, ttlMs })
    // A process with a later claim may have pruned these parts.
    if ((await this.#map.get('claim', call)) !== number) return
    await this.#map.update('head', (old) => (numberOf(old) > number ? old : head), {
      ...call,
      ttlMs,
    })
    await this.#prune(number, call)
  }

  /** Increments `claim` and returns true, unless another process has changed it since this one last looked. */
  async #tryClaim(call: Call): Promise<boolean> {
    let isWon = false
    const claim = (last: unknown = this.#claim): number => {
      isWon = last === this.#claim
      return Number(last) + (isWon ? 1 : 0)
    }
    this.#claim = await this.#map.update('claim', claim, call)
    return isWon
  }

  /** Deletes the parts of earlier checkpoints, except those of the head. */
  async #prune(number: number, call: Call): Promise<void> {
    const keys = await this.#map.keys(call)
    const current = numberOf(await this.#map.get('head', call))
    const stale = keys.filter((key) => parseInt(key) < number && parseInt(key) !== current)
    await Promise.all(stale.map((key) => this.#map.delete(key, call)))
  }
}

function numberOf(head: unknown): number {
  return (head as Head | undefined)?.number ?? 0
}

/** Splits the deltas into parts of about `parts.bytes`. Drops those beyond `parts.maxCount` parts. */
function partsOf(deltas: readonly Delta[]): Delta[][] {
  const all: Delta[][] = []
  let bytes = Infinity
  for (const delta of deltas) {
    if (bytes >= parts.bytes) {
      if (all.length === parts.maxCount) break
      all.push([])
      bytes = 0
    }
    all.at(-1)?.push(delta)
    bytes += bytesOf(delta)
  }
  return all
}
