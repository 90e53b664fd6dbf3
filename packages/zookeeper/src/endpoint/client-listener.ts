/**
 * Listens for ZooKeeper clients on one port, either plain or TLS. The subject of a client certificate from a trusted CA
 * becomes the client's `x509` identity. An untrusted certificate closes the connection.
 */
import { constants, type X509Certificate } from 'node:crypto'
import { createServer, type AddressInfo, type Server, type Socket } from 'node:net'
import {
  createServer as createTlsServer,
  type SecureContextOptions,
  type Server as TlsServer,
} from 'node:tls'
import { CoordinationError, type Identity } from '@conclave/core/internal'
import { ownHandle } from '@conclave/runtime'

export interface ListenPlace {
  /** `::` is every address of this machine, IPv4 and IPv6. */
  readonly host: string
  /** 0 lets the system pick a free port. */
  readonly port: number
  /** `null` for a port without TLS. */
  readonly tls: ClientTls | null
}

export interface ClientTls {
  readonly credentials: SecureContextOptions
  /** Clients must have a certificate (`need`), may have one (`want`), or are not asked (`none`). */
  readonly clientAuth: 'need' | 'want' | 'none'
}

export interface ListenerOwner {
  /** Returns false if the connection exceeds a limit. It is called before any byte is read. */
  admits(socket: Socket): boolean
  /** Receives a new connection. On a TLS port, the TLS handshake is already complete. */
  onSocket(socket: Socket, identity: Identity | null): void
}

export class ClientListener {
  readonly #place: ListenPlace
  readonly #server: Server
  readonly #tlsServer: TlsServer | null

  constructor(place: ListenPlace, handshakeMs: number, owner: ListenerOwner) {
    this.#place = place
    const { tls } = place
    const remote: ListenerOwner = {
      admits: (socket) => owner.admits(socket),
      // A socket that was already reset has no address, and must not be mistaken for a trusted local client.
      onSocket: (socket, identity) =>
        socket.remoteAddress === undefined ? socket.destroy() : owner.onSocket(socket, identity),
    }
    this.#tlsServer = tls === null ? null : tlsServerOf(tls, handshakeMs, remote)
    this.#server = clientServer(remote, this.#tlsServer)
  }

  get port(): number {
    return (this.#server.address() as AddressInfo | null)?.port ?? this.#place.port
  }

  /** Uses these credentials for new connections. Throws if they are invalid. */
  renew(credentials: SecureContextOptions): void {
    if (this.#place.tls?.clientAuth !== 'none' && credentials.ca === undefined) {
      // Without `ca`, Node.js accepts its built-in public authorities, which sign for anybody.
      throw new CoordinationError(
        'BAD_OPTION',
        'option zookeeper.ca is missing; pass the authority that signs the certificates of clients',
      )
    }
    this.#tlsServer?.setSecureContext({ ...credentials, secureOptions })
  }

  /** Resolves once it listens; rejects with `LISTEN_FAILED`. */
  listen(): Promise<void> {
    const { host, port, tls } = this.#place
    return new Promise((resolve, reject) => {
      const onError = (error: NodeJS.ErrnoException): void => {
        const option = tls === null ? 'zookeeper.port' : 'zookeeper.secure.port'
        const message = `cannot listen for ZooKeeper clients on ${host}:${String(port)}: ${error.message}; choose another ${option}, or stop the program that uses this one`
        reject(new CoordinationError('LISTEN_FAILED', message, { cause: error }))
      }
      this.#server.once('error', onError)
      // Without `exclusive`, forked workers share a port, and clients reach any of them.
      // Without a host, Node.js takes `::`, or `0.0.0.0` if this machine has no IPv6.
      this.#server.listen({ ...(host === '::' ? {} : { host }), port, exclusive: true }, () => {
        this.#server.off('error', onError)
        // A failed accept must not stop the server.
        this.#server.on('error', () => undefined)
        resolve()
      })
    })
  }

  close(): Promise<void> {
    return new Promise((resolve) => {
      this.#server.close(() => {
        resolve()
      })
    })
  }
}

/** Creates a server for clients. They begin with a TLS handshake if there is a `tlsServer`. The caller listens. */
export function clientServer(owner: ListenerOwner, tlsServer: TlsServer | null = null): Server {
  const options = { pauseOnConnect: tlsServer === null, allowHalfOpen: tlsServer === null }
  return ownHandle(createServer(options)).on('connection', (socket) => {
    // A reset before the owner adds its own error listener would otherwise crash the process.
    socket.on('error', () => undefined)
    if (!owner.admits(socket)) socket.destroy()
    else if (tlsServer === null) owner.onSocket(socket, null)
    else tlsServer.emit('connection', socket)
  })
}

/** No TLS tickets: with a ticket, a client could reconnect without a check of its certificate. */
const secureOptions = constants.SSL_OP_NO_TICKET

function tlsServerOf(
  { credentials, clientAuth }: ClientTls,
  handshakeMs: number,
  owner: ListenerOwner,
): TlsServer {
  const server = createTlsServer(
    {
      ...credentials,
      secureOptions,
      handshakeTimeout: handshakeMs,
      requestCert: clientAuth !== 'none',
      rejectUnauthorized: clientAuth === 'need',
    },
    (socket) => {
      socket.on('error', () => undefined)
      const certificate = clientAuth === 'none' ? undefined : socket.getPeerX509Certificate()
      // An optional certificate must be valid, too.
      if (certificate !== undefined && !socket.authorized) socket.destroy()
      else owner.onSocket(socket, certificate === undefined ? null : identityOf(certificate))
    },
  )
  server.on('tlsClientError', (_error, socket) => {
    socket.destroy()
  })
  return server
}

function identityOf({ subject }: X509Certificate): Identity {
  return { scheme: 'x509', id: distinguishedName(subject) }
}

/**
 * Formats a subject as RFC 2253 does, and as ACLs contain it: the last part first. `subject` has one
 * part per line, already escaped as the RFC requires.
 */
export function distinguishedName(subject: string): string {
  return subject
    .split('\n')
    .map((part) => part.replaceAll(' + ', '+'))
    .reverse()
    .join(',')
}
