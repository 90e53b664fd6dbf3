/**
 * Tells the clients of closed HTTP/2 servers to go away. In Node 20, `server.close()` leaves the sessions open, so a
 * proxy continues to send requests. http-servers.ts waits for their connections.
 */
import { EventEmitter } from 'node:events'
import type { Http2Session } from 'node:http2'
import type { Server, Socket } from 'node:net'

/** Node does not export the classes of these servers. */
export function isHttp2Server(server: Server): boolean {
  return 'updateSettings' in server
}

export class Http2Sessions {
  readonly #observed = new WeakSet<Server>()
  readonly #open = new Map<Http2Session, Server>()

  /** Follows the sessions of this server, from its first connection on. */
  onAccepted(server: Server, socket: Socket): void {
    if (this.#observed.has(server)) return
    this.#observed.add(server)
    const add = (session: Http2Session): void => {
      this.#open.set(session, server)
      session.once('close', () => this.#open.delete(session))
    }
    server.on('session', add)
    // Without TLS, the event of this first session has already passed.
    const first = sessionOf(socket)
    if (first !== undefined) add(first)
  }

  /** Sends GOAWAY. Requests that have begun finish, and later ones are refused, so that the client can repeat them. */
  closeOfClosedServers(): void {
    for (const [session, server] of this.#open) if (!server.listening) session.close()
  }
}

/** Node keeps the session of a socket in a private property, so find it by its shape. */
function sessionOf(socket: Socket): Http2Session | undefined {
  return Reflect.ownKeys(socket)
    .map((key): unknown => Reflect.get(socket, key))
    .find((value): value is Http2Session => value instanceof EventEmitter && 'goaway' in value)
}
