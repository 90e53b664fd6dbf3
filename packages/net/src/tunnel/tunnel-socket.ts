/**
 * One connection through the tunnel, with as much of a TCP socket as TLS and the transport use. It delivers bytes in order,
 * once, or fails. tunnel.ts routes its packets.
 */
import type { Socket } from 'node:net'
import { Duplex } from 'node:stream'
import type { Packet, PacketType } from './letter.ts'
import { creditBytes, keepalive, windowBytes } from './limits.ts'

/** The `remoteAddress` of a socket through the tunnel. */
export const tunnelHost = 'database'
const noBytes = Buffer.alloc(0)

/** It never says that nothing listens, because silence in a mailbox does not prove that its process has ended. */
export class TunnelError extends Error {
  readonly code = 'ECONNRESET'
}

/** Returns `secure`, which is TLS on `plain`. Node.js passes only the address of a real socket on. */
export function withAddressOf<Secure extends Socket>(plain: Socket, secure: Secure): Secure {
  if (!(plain instanceof TunnelSocket)) return secure
  return Object.defineProperty(secure, 'remoteAddress', { value: tunnelHost })
}

export class TunnelSocket extends Duplex {
  readonly remoteAddress = tunnelHost
  /** True once the dialler has been accepted. */
  isConnected = false
  readonly #connection: string
  readonly #post: (packet: Packet) => void
  #sentCount = 0
  #receivedCount = 0
  /** The calls of `keepAlive` since the last packet. */
  #silentCount = 0
  /** How many more bytes the other side takes. */
  #roomBytes = windowBytes
  /** Received bytes that are not confirmed yet. */
  #unconfirmedBytes = 0
  /** The rest of a write that waits for room. */
  #blocked: { readonly bytes: Buffer; readonly onWritten: () => void } | undefined
  /** True once the other side has closed or lost the connection, and reads nothing more. */
  #isAbandoned = false

  constructor(connection: string, post: (packet: Packet) => void) {
    super({ allowHalfOpen: false })
    this.#connection = connection
    this.#post = post
    // A socket can fail before its owner listens. `close` follows.
    this.on('error', () => undefined)
  }

  send(type: PacketType, body: Buffer = noBytes): void {
    if (this.#isAbandoned) return
    this.#post({ type, connection: this.#connection, sequence: this.#sentCount, body })
    this.#sentCount = (this.#sentCount + 1) >>> 0
  }

  /** Takes a numbered packet. A repeated one is dropped, and one after a gap ends the connection. */
  receive({ type, sequence, body }: Packet): void {
    const skippedCount = (sequence - this.#receivedCount) | 0
    if (skippedCount < 0 || this.#isAbandoned || this.destroyed) return
    if (skippedCount > 0)
      return void this.destroy(new TunnelError('the database has lost a letter'))
    this.#receivedCount = (sequence + 1) >>> 0
    this.#silentCount = 0
    if (type === 'open' || type === 'accept') {
      this.isConnected = true
      this.emit('connect')
    } else if (type === 'data') this.#onData(body)
    else if (type === 'credit') this.#onRoom(creditBytes)
    else if (type !== 'keepalive') {
      this.#isAbandoned = type === 'close'
      this.push(null)
      if (this.#isAbandoned) this.#onRoom(Infinity)
    }
  }

  /** Call it every `keepalive.everyMs`. A link between two followers has no heartbeats, and would otherwise outlast its peer for good. */
  keepAlive(): void {
    if (!this.isConnected) return
    this.#silentCount += 1
    if (this.#silentCount > keepalive.maxSilentCount) this.fail('the other side has fallen silent')
    else this.send('keepalive')
  }

  /** Fails without a packet to the other side. What arrived before an orderly close can still be read. */
  fail(reason: string): void {
    if (this.#isAbandoned) return
    this.#isAbandoned = true
    this.destroy(new TunnelError(reason))
  }

  setNoDelay(): this {
    return this
  }

  destroySoon(): void {
    this.end(() => this.destroy())
  }

  override _read(): void {
    for (; this.#unconfirmedBytes >= creditBytes; this.#unconfirmedBytes -= creditBytes)
      this.send('credit')
  }

  override _write(bytes: Buffer, _encoding: unknown, onWritten: () => void): void {
    const count = Math.min(bytes.length, this.#roomBytes)
    this.#roomBytes -= count
    // The writer may reuse its buffer, and a letter may have to be sent again.
    if (count > 0) this.send('data', Buffer.from(bytes.subarray(0, count)))
    if (count === bytes.length) onWritten()
    else this.#blocked = { bytes: bytes.subarray(count), onWritten }
  }

  override _final(onEnded: () => void): void {
    this.send('end')
    onEnded()
  }

  override _destroy(error: Error | null, onDestroyed: (error: Error | null) => void): void {
    const haveBothEnded = this.readableEnded && this.writableFinished
    if (this.isConnected && !haveBothEnded) this.send('close')
    onDestroyed(error)
  }

  #onData(body: Buffer): void {
    this.#unconfirmedBytes += body.length
    if (this.#unconfirmedBytes > windowBytes)
      this.destroy(new TunnelError('the other side has sent more than its window'))
    else if (this.push(body)) this._read()
  }

  #onRoom(bytes: number): void {
    const blocked = this.#blocked
    this.#blocked = undefined
    this.#roomBytes += bytes
    if (blocked !== undefined) this._write(blocked.bytes, undefined, blocked.onWritten)
  }
}
