/**
 * The recent messages of all Socket.IO servers, in the order of the topic, from which a reconnecting client gets what
 * it has missed.
 *
 * A server delivers its own packets before they are committed. So a client's cursor has two parts: how far its server
 * had read the topic, and how many messages that server had sent.
 */
import { systemClock } from '@conclave/recipes'

/** What an entry costs in memory, besides its message. */
const entryBytes = 256

/** A client has everything up to `offset`, and the messages of `server` up to `seq`. */
export interface Cursor {
  readonly offset: string
  readonly server: string
  readonly seq: number
}

/** A server with recovery numbers its messages. */
export interface Numbered {
  readonly seq?: number
}

interface Entry<Message> {
  readonly offset: string
  readonly from: string
  readonly message: Message
  readonly bytes: number
  readonly receivedMs: number
  next?: Entry<Message>
}

export interface Retention {
  readonly maxAgeMs: number
  readonly maxBytes: number
}

export function formatCursor({ offset, server, seq }: Cursor): string {
  return `${server} ${seq} ${offset}`
}

/** Parses a client's untrusted cursor. Malformed text yields an offset that the log does not contain. */
export function parseCursor(text: string): Cursor {
  const [, server = '', seq = '0', offset = ''] = /^(\w{16}) (\d+) (.*)$/.exec(text) ?? []
  return { server, seq: Number(seq), offset }
}

export class ReplayLog<Message extends Numbered> {
  /** The cursor before the last message was sent or appended. */
  previousCursor: Cursor
  readonly #server: string
  readonly #retention: Retention
  readonly #onDropped: (message: Message) => void
  readonly #byOffset = new Map<string, Entry<Message>>()
  /** The messages of this server that it has not read back, by `seq`. The backlog of the topic bounds them. */
  readonly #inFlight = new Map<number, Message>()
  #first: Entry<Message> | undefined
  #last: Entry<Message> | undefined
  #bytes = 0
  #seq = 0

  constructor(server: string, retention: Retention, onDropped: (message: Message) => void) {
    this.#server = server
    this.#retention = retention
    this.#onDropped = onDropped
    this.previousCursor = this.cursor
  }

  /** The cursor of a client that is up to date with this server. */
  get cursor(): Cursor {
    return { offset: this.#last?.offset ?? '', server: this.#server, seq: this.#seq }
  }

  get lastReceivedMs(): number {
    return this.#last?.receivedMs ?? -Infinity
  }

  /** Numbers a message of this server. */
  onSending(message: Message): Message & { readonly seq: number } {
    this.previousCursor = this.cursor
    const numbered = { ...message, seq: (this.#seq += 1) }
    this.#inFlight.set(numbered.seq, numbered)
    return numbered
  }

  onFailed(seq: number): void {
    this.#inFlight.delete(seq)
  }

  append(message: Message, from: string, offset: string, size: number): void {
    this.previousCursor = this.cursor
    if (from === this.#server) this.#inFlight.delete(message.seq ?? 0)
    const entry = { message, from, offset, bytes: size + entryBytes, receivedMs: systemClock.now() }
    if (this.#last) this.#last.next = entry
    this.#last = entry
    this.#first ??= entry
    this.#byOffset.set(offset, entry)
    this.#bytes += entry.bytes
    const { maxAgeMs, maxBytes } = this.#retention
    this.#dropWhile(
      ({ receivedMs }) => this.#bytes > maxBytes || receivedMs < entry.receivedMs - maxAgeMs,
    )
  }

  clear(): void {
    this.#dropWhile(() => true)
    this.#inFlight.clear()
  }

  /**
   * Returns the wanted messages after `cursor`, each with its own cursor, or `undefined` if the log may have a gap.
   * Skips messages of the client's former server up to `cursor.seq`, which the client got before they were committed.
   * Ends with this server's uncommitted messages.
   */
  after(cursor: Cursor, isWanted: (message: Message) => boolean): [Message, Cursor][] | undefined {
    const start = this.#byOffset.get(cursor.offset)
    if (start === undefined) return undefined
    const missed: [Message, Cursor][] = []
    const { server } = cursor
    let { seq } = cursor
    for (let entry = start.next; entry !== undefined; entry = entry.next) {
      const { message, from, offset } = entry
      if (from === server && message.seq !== undefined) {
        if (message.seq <= seq) continue
        // A skipped number means that the client's former server failed to publish a message.
        if (message.seq !== (seq += 1)) return undefined
      }
      if (isWanted(message)) missed.push([message, { offset, server, seq }])
    }
    for (const [own, message] of this.#inFlight) {
      if (isWanted(message)) missed.push([message, { ...this.cursor, seq: own }])
    }
    return missed
  }

  #dropWhile(isDropped: (entry: Entry<Message>) => boolean): void {
    for (; this.#first !== undefined && isDropped(this.#first); this.#first = this.#first.next) {
      this.#byOffset.delete(this.#first.offset)
      this.#bytes -= this.#first.bytes
      this.#onDropped(this.#first.message)
    }
    if (this.#first === undefined) this.#last = undefined
  }
}
