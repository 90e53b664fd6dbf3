/**
 * One request of a client: its frame, whether it may be sent again, and the callback for its outcome. The
 * callback is called once, or never if the call is cancelled.
 */
import type { Zxid } from '@conclave/core/internal'
import type { JuteReader } from '../jute/reader.ts'
import { JuteWriter } from '../jute/writer.ts'
import { recentOpcodes, writeRequestHeader } from '../messages/headers.ts'

/** The reply of a server. */
export interface Answer {
  readonly zxid: Zxid
  /** One of `wireErrors`. */
  readonly error: number
  /** The record after the reply header, valid until the callback returns. */
  readonly body: JuteReader
}

/**
 * Why there is no answer. `lost`: the connection broke after the request was sent. `too-long`: the answer
 * exceeds the maximum frame length. `damaged`: the answer cannot be parsed. `over`: the session has ended.
 */
export type NoAnswer = 'lost' | 'too-long' | 'damaged' | 'over'

export interface CallCallbacks {
  /** May throw `MalformedError` if the body cannot be parsed; `onNoAnswer('damaged')` follows. */
  onAnswer(answer: Answer): void
  /** `wasSent` is false if no server can have seen the request. */
  onNoAnswer(why: NoAnswer, wasSent: boolean): void
}

/** A request that can serialize itself. requests.ts builds these. */
export interface RequestFrame {
  readonly opcode: number
  /** True if the request must not be sent twice. */
  readonly isWrite: boolean
  write(writer: JuteWriter): void
}

const prefixBytes = 4
/** Shared by all calls, because allocating a buffer per frame costs more than encoding the frame. */
const writer = new JuteWriter(16 * 1024)

export class ClientCall {
  readonly isWrite: boolean
  /** True if servers before ZooKeeper 3.6 do not know the opcode. */
  readonly isRecent: boolean
  /** Length, xid, opcode, record. */
  readonly frame: Buffer
  /** How often the request was sent. */
  sentCount = 0
  /** The write's sequence number, if the server deduplicates writes. Identifies the write on a resend. */
  number: number | undefined
  /** True while the call is queued, before it is sent or sent again. */
  isWaiting = false
  /** True once the server has replied, even if the call was cancelled. */
  wasAnswered = false
  #callbacks: CallCallbacks | undefined
  #wasSent = false

  constructor(request: RequestFrame, callbacks: CallCallbacks) {
    this.isWrite = request.isWrite
    this.isRecent = recentOpcodes.has(request.opcode)
    this.#callbacks = callbacks
    // Discard the partial frame that is left if encoding the previous request threw.
    writer.abandon()
    writer.begin()
    writeRequestHeader(writer, 0, request.opcode)
    request.write(writer)
    writer.end()
    this.frame = writer.take()
  }

  /** The length that jute.maxbuffer limits. */
  get payloadBytes(): number {
    return this.frame.length - prefixBytes
  }

  get wasSent(): boolean {
    return this.#wasSent
  }

  /** True once the call has its outcome or was cancelled. */
  get isSettled(): boolean {
    return this.#callbacks === undefined
  }

  /** Marks the call as sent, and returns its frame with this xid. */
  sendAs(xid: number): Buffer {
    this.#wasSent = true
    this.sentCount += 1
    this.frame.writeInt32BE(xid, prefixBytes)
    return this.frame
  }

  /** Marks the call as unsent, because the server did not process it. Resending is then safe. */
  markUnsent(): void {
    this.#wasSent = false
    this.number = undefined
  }

  answer(answer: Answer): void {
    this.wasAnswered = true
    // Clear the callbacks only afterwards: a malformed body throws here, and `fail` still needs them.
    this.#callbacks?.onAnswer(answer)
    this.#callbacks = undefined
  }

  fail(why: NoAnswer): void {
    const callbacks = this.#callbacks
    this.#callbacks = undefined
    callbacks?.onNoAnswer(why, this.#wasSent)
  }

  /** Ignores the outcome. */
  cancel(): void {
    this.#callbacks = undefined
  }
}
