/**
 * One connection of a relay, to another relay or to a client: frames in and out, pings, and a bounded queue. All frames of
 * one turn of the event loop leave in one write.
 *
 * Invariant: the frames given to `forward` arrive in order, and a `gap` arrives in place of any that were skipped.
 */
import type { CancelTimer, Clock } from '@conclave/runtime'
import { ProtocolError } from '../protocol-error.ts'
import { adopt, release, retain } from './buffers.ts'
import { encodeControl, RelayDecoder, type ControlFrame, type RelayFrame } from './frames.ts'
import { maxQueuedBytes, maxSharedBytes, maxUnreadBytes, pingMs, reservedBytes } from './limits.ts'
import type { Stream } from '../stream.ts'

export interface WireOwner {
  /** May throw `ProtocolError`, which closes the connection. */
  onFrame(frame: RelayFrame): void
  /** Not called after `close`. `isSilent` is true if the other side has not closed it, and so may still be running. */
  onClosed(isSilent: boolean): void
  /** `forward` has begun to skip frames. */
  onOverflow?(): void
}

export interface WireOptions {
  readonly clock: Clock
  /** The number of ping intervals without a byte that closes the connection. */
  readonly silentPings: number
  /** Counts what waits on all wires with one limit. */
  readonly shared?: { queuedBytes: number }
}

/** The memory that a write takes in the queue of a socket, besides its bytes. */
const writeOverheadBytes = 512

export class Wire {
  /** What was sent, and has not left this process yet. */
  queuedBytes = 0
  readonly #stream: Stream
  readonly #options: WireOptions
  readonly #owner: WireOwner
  readonly #decoder = new RelayDecoder()
  #unwritten: Uint8Array[] = []
  #unwrittenBytes = 0
  #isFlushDue = false
  #isSkipping = false
  /** Counts timers instead of time, so that a stall of this process does not look like silence. */
  #silentCount = 0
  #pingedMs = -Infinity
  #cancelPing: CancelTimer
  #isClosed = false

  constructor(stream: Stream, options: WireOptions, owner: WireOwner) {
    this.#stream = stream
    this.#options = options
    this.#owner = owner
    this.#cancelPing = options.clock.after(pingMs, this.#ping)
    stream.start({ onData: (chunk) => this.#onData(chunk), onClosed: () => this.#break(false) })
  }

  send(frame: ControlFrame): void {
    // A goodbye says that nothing is missing.
    if (frame.type === 'goodbye') this.#stopSkipping()
    this.#enqueue(encodeControl(frame))
  }

  /** Sends an encoded frame. Once the queue is full, skips frames until it is empty. */
  forward(bytes: Uint8Array): void {
    if (this.#isSkipping) return
    const isCrowded = (this.#options.shared?.queuedBytes ?? 0) > maxSharedBytes
    this.#isSkipping = this.queuedBytes > (isCrowded ? reservedBytes : maxQueuedBytes)
    if (this.#isSkipping) this.#owner.onOverflow?.()
    else this.#enqueue(bytes)
  }

  /** Writes encoded frames at once, after all earlier ones, and releases them. The caller must watch `queuedBytes`. */
  write(pieces: readonly Uint8Array[], onWritten?: () => void): void {
    this.#flush()
    const bytes = pieces.reduce((sum, piece) => sum + piece.length, writeOverheadBytes)
    this.#account(bytes)
    this.#stream.write(pieces, () => {
      for (const piece of pieces) release(piece)
      this.#account(-bytes)
      if (this.queuedBytes === 0) this.#stopSkipping()
      onWritten?.()
    })
  }

  /** Closes the connection at once. */
  close(): void {
    this.#account(-this.queuedBytes)
    this.#isClosed = true
    this.#unwritten = []
    this.#cancelPing()
    this.#stream.destroy()
  }

  #enqueue(bytes: Uint8Array): void {
    if (this.#isClosed) return
    retain(bytes)
    this.#unwritten.push(bytes)
    this.#unwrittenBytes += bytes.length
    this.#account(bytes.length)
    if (this.#isFlushDue) return
    this.#isFlushDue = true
    this.#options.clock.soon(this.#onTurn)
  }

  readonly #onTurn = (): void => {
    this.#isFlushDue = false
    if (this.queuedBytes > maxUnreadBytes) this.#break(true)
    else this.#flush()
  }

  #flush(): void {
    const pieces = this.#unwritten
    if (pieces.length === 0) return
    this.#account(-this.#unwrittenBytes)
    this.#unwritten = []
    this.#unwrittenBytes = 0
    this.write(pieces.length === 1 && this.queuedBytes === 0 ? pieces : compact(pieces))
  }

  #account(bytes: number): void {
    if (this.#isClosed) return
    this.queuedBytes += bytes
    const { shared } = this.#options
    if (shared !== undefined) shared.queuedBytes += bytes
  }

  /** The gap follows the last skipped frame, so that what a listener reloads is newer than all of them. */
  #stopSkipping(): void {
    if (!this.#isSkipping) return
    this.#isSkipping = false
    this.send({ type: 'gap', reason: 'overflow' })
  }

  readonly #ping = (): void => {
    const { clock } = this.#options
    // A test's fake timers can fire without any time passing.
    if (clock.nowMs() - this.#pingedMs >= pingMs / 2) this.#silentCount += 1
    this.#pingedMs = clock.nowMs()
    if (this.#silentCount >= this.#options.silentPings) return this.#break(true)
    this.send({ type: 'ping' })
    this.#cancelPing = clock.after(pingMs, this.#ping)
  }

  #onData(chunk: Uint8Array): void {
    this.#silentCount = 0
    try {
      this.#decoder.push(adopt(chunk), this.#onFrame)
      release(chunk)
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error
      this.#break(true)
    }
  }

  readonly #onFrame = (frame: RelayFrame): void => {
    if (!this.#isClosed) this.#owner.onFrame(frame)
  }

  #break(isSilent: boolean): void {
    if (this.#isClosed) return
    this.close()
    this.#owner.onClosed(isSilent)
  }
}

/** The error for a valid frame that this side of the connection never gets. */
export function unexpected({ type }: RelayFrame): ProtocolError {
  return new ProtocolError('FRAME_UNKNOWN', `a relay's ${type} frame is not allowed here`)
}

/** Shorter pieces are joined, because a copy costs less than an entry in a vectored write. */
const joinBytes = 16 * 1024

/** Joins short pieces into memory of their own. A short view would keep a whole read alive while it waits. */
function compact(pieces: readonly Uint8Array[]): Uint8Array[] {
  const result: Uint8Array[] = []
  let [short, shortBytes] = [[] as Uint8Array[], 0]
  const join = (): void => {
    if (shortBytes === 0) return
    const joined = adopt(Buffer.allocUnsafeSlow(shortBytes))
    let at = 0
    for (const piece of short) {
      joined.set(piece, at)
      at += piece.length
      release(piece)
    }
    result.push(joined)
    ;[short, shortBytes] = [[], 0]
  }
  for (const piece of pieces) {
    if (piece.length < joinBytes) {
      short.push(piece)
      shortBytes += piece.length
    } else {
      join()
      result.push(piece)
    }
  }
  join()
  return result
}
