/** The client's transport over TCP, TLS or a local socket. Batches all frames of one tick into one write. */
import { lookup as dnsLookup } from 'node:dns'
import { connect as connectTcp, isIP, type LookupFunction, type Socket } from 'node:net'
import { connect as connectTls, type ConnectionOptions } from 'node:tls'
import { nextTick, ownHandle, startImmediate } from '@conclave/runtime'
import { AddressTurns } from './address-turns.ts'
import type { ServerAddress } from './server-list.ts'
import type { Dial, Wire, WireListener } from './wire.ts'

/**
 * Returns a function that connects, with TLS if there are options for it. `lookup` finds the addresses of host
 * names, by default as the system does.
 */
export function socketDial(
  tls: ConnectionOptions | undefined,
  lookup: LookupFunction = dnsLookup,
): Dial {
  const turnsOf = new WeakMap<ServerAddress, AddressTurns>()
  return (server, listener) => {
    if ('name' in server) return new SocketWire(server.connect(), 'connect', listener, afterReading)
    if ('socket' in server)
      return new SocketWire(server.socket.resume(), null, listener, afterReading)
    const turns = turnsOf.get(server) ?? new AddressTurns(lookup)
    turnsOf.set(server, turns)
    const target = { ...turns.next(), ...server }
    const socket =
      tls === undefined
        ? ownHandle(connectTcp(target))
        : ownHandle(connectTls(tlsOptions(target, tls)))
    socket.once('connect', () => {
      turns.onOpen()
    })
    return new SocketWire(socket, tls === undefined ? 'connect' : 'secureConnect', listener)
  }
}

/** By default, the certificate must match the host name of the server. */
function tlsOptions(target: ServerAddress, tls: ConnectionOptions): ConnectionOptions {
  const { host, port } = target
  const name = isIP(host) === 0 ? { servername: host } : {}
  return { ...target, ...name, ...tls, host, port }
}

/**
 * Returns an error's message. If several addresses failed, Node's `AggregateError` has none, so the causes are joined.
 */
function messageOf(error: Error): string {
  const errors = 'errors' in error && Array.isArray(error.errors) ? (error.errors as Error[]) : []
  return error.message === '' ? errors.map(({ message }) => message).join(', ') : error.message
}

/**
 * Calls `act` after the event loop has polled for input. A peer that shuts down sends a final notice that unanswered
 * requests are safe to resend. If our loop was blocked until the peer closed, writing first would fail the socket and
 * lose that notice.
 */
function afterReading(act: () => void): void {
  // The first callback can run before the loop reads again, the second one cannot.
  startImmediate(() => startImmediate(act))
}

class SocketWire implements Wire {
  readonly #socket: Socket
  readonly #soon: (act: () => void) => void
  /** The frames of this tick. */
  #frames: Buffer[] = []

  /** `openEvent` is `null` for a socket that is open. `soon` schedules the flush of the batched frames. */
  constructor(
    socket: Socket,
    openEvent: 'connect' | 'secureConnect' | null,
    listener: WireListener,
    soon: (act: () => void) => void = nextTick,
  ) {
    this.#socket = socket
    this.#soon = soon
    let why = 'the connection was closed'
    socket.setNoDelay(true)
    const onOpen = (): void => listener.onOpen()
    if (openEvent === null) nextTick(onOpen)
    else socket.once(openEvent, onOpen)
    socket.on('data', (chunk: Buffer) => {
      listener.onData(chunk)
    })
    socket.on('error', (error) => {
      why = messageOf(error)
    })
    socket.once('close', () => {
      listener.onClosed(why)
    })
  }

  write(frame: Buffer): void {
    if (this.#frames.push(frame) > 1) return
    this.#soon(() => {
      const frames = this.#frames
      this.#frames = []
      if (this.#socket.destroyed) return
      // Concatenating is cheaper than one stream write per frame.
      this.#socket.write(frames.length === 1 ? frame : Buffer.concat(frames))
    })
  }

  close(): void {
    this.#socket.removeAllListeners('data')
    this.#socket.removeAllListeners('close')
    this.#socket.destroy()
  }
}
