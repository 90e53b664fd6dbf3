/**
 * Runs the TLS handshake on incoming connections, and then passes them to reception.ts. Pending handshakes are limited
 * in number and time. A plaintext connection is passed on unchanged, so that the peer handshake can send it a readable
 * refusal.
 */
import type { Socket } from 'node:net'
import type { Server } from 'node:tls'
import type { CancelTimer, Clock } from '@conclave/runtime'
import { remoteAddressOf } from './connection.ts'
import type { TransportLimits } from '../limits.ts'
import type { PeerTls } from './peer-tls.ts'
import type { RefusalCode } from '../refusal.ts'
import { tunnelHost, withAddressOf } from '../tunnel/tunnel-socket.ts'

export interface TlsEntranceOptions {
  readonly tls: PeerTls
  readonly clock: Clock
  readonly limits: TransportLimits
  /** The connection uses TLS now, or has begun without it. */
  readonly onSocket: (socket: Socket) => void
  readonly onRefused: (code: RefusalCode, address: string) => void
}

interface Arrival {
  readonly socket: Socket
  readonly address: string
  readonly cancelDeadline: CancelTimer
}

/** The first byte of TLS. A frame of our handshake begins with 0. */
const tlsHandshake = 0x16

export class TlsEntrance {
  readonly #options: TlsEntranceOptions
  /**
   * The pending connections, oldest first. Keyed by both endpoints, because the TLS server reports a new socket object,
   * not the original.
   */
  readonly #arrivals = new Map<string, Arrival>()
  #tunnelCount = 0

  constructor(options: TlsEntranceOptions) {
    this.#options = options
    this.#serve(options.tls.server, endsOf)
  }

  accept(socket: Socket): void {
    // Without this listener, a connection that is reset would end the host process.
    socket.on('error', () => undefined)
    const { clock, limits, tls, onSocket } = this.#options
    const isIndirect = socket.remoteAddress === tunnelHost
    const ends = isIndirect ? `${tunnelHost} ${(this.#tunnelCount += 1)}` : endsOf(socket)
    const arrival: Arrival = {
      socket,
      address: remoteAddressOf(socket),
      cancelDeadline: clock.after(limits.helloDeadlineMs, () => {
        this.#refuse(ends, 'HANDSHAKE_TIMEOUT')
      }),
    }
    this.#arrivals.set(ends, arrival)
    socket.once('close', () => {
      if (this.#arrivals.get(ends) === arrival) this.#leave(ends)
    })
    socket.once('data', (first: Buffer) => {
      socket.pause()
      socket.unshift(first)
      if (first[0] === tlsHandshake) {
        // A socket of the tunnel has no endpoints to recognize it by, so it gets a server of its own.
        const server = isIndirect ? this.#serve(tls.newServer(), () => ends) : tls.server
        server.emit('connection', socket)
      } else if (this.#leave(ends)) {
        onSocket(socket)
        socket.resume()
      }
    })
    const [oldest] = this.#arrivals.keys()
    if (this.#arrivals.size > limits.maxUnauthenticated && oldest !== undefined) {
      this.#refuse(oldest, 'CROWDED')
    }
  }

  /** Closes every connection that was not passed on. */
  close(): void {
    for (const [ends, { socket }] of this.#arrivals) {
      this.#leave(ends)
      socket.destroy()
    }
  }

  #serve(server: Server, keyOf: (secured: Socket) => string): Server {
    server.on('secureConnection', (secured) => {
      const arrival = this.#arrivals.get(keyOf(secured))
      if (arrival === undefined) return void secured.destroy()
      this.#leave(keyOf(secured))
      this.#options.onSocket(withAddressOf(arrival.socket, secured))
    })
    return server.on('tlsClientError', (error: NodeJS.ErrnoException, secured) => {
      // Other errors are network failures, not refusals.
      if (error.code?.startsWith('ERR_SSL') === true) this.#refuse(keyOf(secured), 'NOT_A_PEER')
      secured.destroy()
    })
  }

  /** Stops tracking a connection. Returns false if it was not tracked. */
  #leave(ends: string): boolean {
    this.#arrivals.get(ends)?.cancelDeadline()
    return this.#arrivals.delete(ends)
  }

  #refuse(ends: string, code: RefusalCode): void {
    const arrival = this.#arrivals.get(ends)
    if (arrival === undefined) return
    this.#leave(ends)
    arrival.socket.destroy()
    this.#options.onRefused(code, arrival.address)
  }
}

function endsOf({ remoteAddress, remotePort, localAddress, localPort }: Socket): string {
  return [remoteAddress, remotePort, localAddress, localPort].join(' ')
}
