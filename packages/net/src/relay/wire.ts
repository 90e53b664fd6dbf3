/**
 * One connection of a relay, to another relay or to a client: frames in and out, pings, and a bounded queue. All frames of
 * one turn of the event loop leave in one write.
 *
 * Invariant: the frames given to `forward` arrive in order, and a `gap` arrives in place of any that were skipped.
 */
import type { CancelTimer, Clock } from '@conclave/runtime'
import { ProtocolError } from '../protocol-error.ts'
import type { RelayBudget, Spender } from './budget.ts'
import { adopt, release, retain } from './buffers.ts'
import { encodeControl, RelayDecoder, type ControlFrame, type RelayFrame } from './frames.ts'
import { pingMs, relaySilentPings, windowBytes } from './limits.ts'
import { SendQueue, type Piece } from './send-queue.ts'
import type { Stream } from '../stream.ts'

export interface WireOwner {
  /** May throw `ProtocolError`, which closes the connection. */
  onFrame(frame: RelayFrame): void
  /** Not called after `close`. `isSilent` is true if the other side has not closed it, and so may still be running. */
  onClosed(isSilent: boolean): void
  /** Frames of `forward` were skipped. */
  onOverflow?(): void
}

export interface WireOptions {
  readonly clock: Clock
  /** The number of ping intervals without a byte that closes the connection. */
  readonly silentPings: number
  /** Set on a relay's side. An app limits what it sends, and reads one frame at a time. */
  readonly budget?: RelayBudget
}

export class Wire implements Spender {
  /** True once a frame above the window has begun to arrive. It may wait for room, and so be lost with the connection. */
  hasSeenLargeFrame = false
  readonly #stream: Stream
  readonly #options: WireOptions
  readonly #owner: WireOwner
  readonly #decoder = new RelayDecoder((frameBytes) => this.#mayStore(frameBytes))
  readonly #sendQueue: SendQueue
  /** The frames of this turn. */
  #unwritten: Piece[] = []
  /** What has arrived of a frame that waits for room, and behind it. The stream is paused meanwhile. */
  #unread: Uint8Array[] = []
  #isReadingLarge = false
  #isTurnDue = false
  /** Counts timers instead of time, so that a stall of this process does not look like silence. */
  #silentCount = 0
  #pingedMs = -Infinity
  #cancelPing: CancelTimer
  #isClosed = false

  constructor(stream: Stream, options: WireOptions, owner: WireOwner) {
    this.#stream = stream
    this.#options = options
    this.#owner = owner
    this.#sendQueue = new SendQueue(stream, options.budget)
    options.budget?.add(this)
    this.#cancelPing = options.clock.after(pingMs, this.#ping)
    stream.start({ onData: (chunk) => this.#onData(chunk), onClosed: () => this.#break(false) })
  }

  get queuedBytes(): number {
    return this.#sendQueue.queuedBytes
  }

  get oldestTicket(): number {
    return this.#sendQueue.oldestTicket
  }

  /** Sends a frame that is never skipped. */
  send(frame: ControlFrame): void {
    this.#enqueue({ bytes: encodeControl(frame), isSkippable: false })
  }

  /** Sends an encoded frame, unless the other side falls too far behind. */
  forward(bytes: Uint8Array): void {
    this.#enqueue({ bytes, isSkippable: true })
  }

  /** Writes encoded frames at once, after all earlier ones, and releases them. The caller must watch `queuedBytes`. */
  write(frames: readonly Uint8Array[], onWritten: () => void): void {
    this.#flush()
    const last = frames.length - 1
    this.#sendQueue.add(
      frames.map((bytes, at) => ({
        bytes,
        isSkippable: false,
        onWritten: at === last ? onWritten : undefined,
      })),
    )
  }

  skip(): void {
    if (this.#sendQueue.skip()) this.#owner.onOverflow?.()
  }

  evict(): void {
    this.#break(true)
  }

  onReserved(): void {
    this.#options.clock.soon(() => {
      if (this.#isClosed) return
      this.#stream.setPaused(false)
      for (const chunk of this.#unread.splice(0)) this.#onData(chunk)
    })
  }

  /** Closes the connection at once. */
  close(): void {
    this.#isClosed = true
    this.#unwritten = []
    this.#unread = []
    this.#sendQueue.close()
    this.#options.budget?.remove(this)
    this.#cancelPing()
    this.#stream.destroy()
  }

  #enqueue(piece: Piece): void {
    if (this.#isClosed) return
    retain(piece.bytes)
    this.#unwritten.push(piece)
    // The budget must know of a large frame before it admits the next one.
    if (piece.bytes.length > windowBytes) this.#flush()
    if (this.#isTurnDue) return
    this.#isTurnDue = true
    this.#options.clock.soon(this.#onTurn)
  }

  readonly #onTurn = (): void => {
    this.#isTurnDue = false
    this.#flush()
    if (this.#sendQueue.isOverfull) this.skip()
    this.#options.budget?.enforce()
  }

  #flush(): void {
    const pieces = this.#unwritten
    if (pieces.length === 0) return
    this.#unwritten = []
    this.#sendQueue.add(pieces.length === 1 && this.queuedBytes === 0 ? pieces : compact(pieces))
  }

  readonly #ping = (): void => {
    const { clock, budget, silentPings } = this.#options
    // A test's fake timers can fire without any time passing.
    if (clock.nowMs() - this.#pingedMs >= pingMs / 2) this.#silentCount += 1
    this.#pingedMs = clock.nowMs()
    // A paused stream delivers no pings.
    if (this.#unread.length > 0) this.#silentCount = 0
    const maxCount = budget?.isInTheWay(this) === true ? relaySilentPings : silentPings
    if (this.#silentCount >= maxCount) return this.#break(true)
    this.send({ type: 'ping' })
    this.#cancelPing = clock.after(pingMs, this.#ping)
  }

  #onData(chunk: Uint8Array): void {
    this.#silentCount = 0
    if (this.#isClosed) return
    if (this.#unread.length > 0) return void this.#unread.push(chunk)
    try {
      const readBytes = this.#decoder.push(adopt(chunk), this.#onFrame)
      if (readBytes === chunk.length) return release(chunk)
      this.#unread.push(chunk.subarray(readBytes))
      this.#stream.setPaused(true)
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error
      this.#break(true)
    }
  }

  #mayStore(frameBytes: number): boolean {
    const { budget } = this.#options
    if (this.#isClosed) return false
    if (budget === undefined || frameBytes <= windowBytes) return true
    this.hasSeenLargeFrame = true
    this.#isReadingLarge = true
    return budget.reserve(this, frameBytes)
  }

  readonly #onFrame = (frame: RelayFrame): void => {
    if (this.#isClosed) return
    this.#owner.onFrame(frame)
    if (!this.#isReadingLarge) return
    this.#isReadingLarge = false
    // The connections that forward the frame count it from now on.
    this.#options.budget?.unreserve(this)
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

/** Joins short pieces of one kind into memory of their own. A short view would keep a whole read alive while it waits. */
function compact(pieces: readonly Piece[]): Piece[] {
  const result: Piece[] = []
  let [short, shortBytes, isSkippable] = [[] as Uint8Array[], 0, false]
  const join = (): void => {
    if (shortBytes === 0) return
    const joined = adopt(Buffer.allocUnsafeSlow(shortBytes))
    let at = 0
    for (const bytes of short) {
      joined.set(bytes, at)
      at += bytes.length
      release(bytes)
    }
    result.push({ bytes: joined, isSkippable })
    ;[short, shortBytes] = [[], 0]
  }
  for (const piece of pieces) {
    const isShort = piece.bytes.length < joinBytes
    if (!isShort || piece.isSkippable !== isSkippable) join()
    isSkippable = piece.isSkippable
    if (isShort) {
      short.push(piece.bytes)
      shortBytes += piece.bytes.length
    } else result.push(piece)
  }
  join()
  return result
}
