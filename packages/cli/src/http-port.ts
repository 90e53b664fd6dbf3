/**
 * The HTTP server of `conclave serve`: dashboard, health probes, metrics and read-only admin commands. It starts before
 * the peer, because loading a large snapshot can outlast a liveness probe.
 */
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http'
import { isIP, type AddressInfo } from 'node:net'
import type { Peer } from 'conclave'
import { dashboard } from '@conclave/dashboard'
import { httpHandler, type HttpHandler } from 'conclave/http'
import { showsProxy } from 'conclave/internal'
import type { HttpAddress } from './configuration/serve-options.ts'
import { log } from './log.ts'

/** What other machines may ask for. ZooKeeper's Helm charts probe with `ruok`. */
const publicPaths = ['/livez', '/readyz', '/metrics', '/commands/ruok']

export class HttpPort {
  readonly #address: HttpAddress
  readonly #server: Server
  #handler: HttpHandler = answerOpening

  constructor(place: HttpAddress) {
    this.#address = place
    this.#server = createServer((request, response) => {
      request.url = this.#normalizeCommandPath(request.url ?? '/')
      this.#handler(request, response)
    })
  }

  /** Listens. If that fails, logs a warning: the peer is more important than its metrics. */
  async open(): Promise<void> {
    const { host, port } = this.#address
    const shown = host.includes(':') ? `[${host}]` : host
    await new Promise<void>((resolve) => {
      this.#server.once('error', (error) => {
        const place = `${shown}:${String(port)}`
        log('warning', `no port for HTTP at ${place}: ${error.message}; choose another --http-port`)
        resolve()
      })
      this.#server.listen(port, host, () => {
        const { port: open } = this.#server.address() as AddressInfo
        log('info', `dashboard, probes, metrics and commands at http://${shown}:${String(open)}`)
        resolve()
      })
    })
  }

  /** Starts routing requests to the opened peer. */
  serve(peer: Peer): void {
    const pages = dashboard(peer, { authorize: () => true })
    const routes = httpHandler(peer, { routes: 'all' })
    // The admin routes tell nothing that an open port for clients does not tell.
    const isOpen = peer.status().zookeeper?.exposure !== undefined
    this.#handler = (request, response) => {
      const [path = ''] = (request.url ?? '/').split('?')
      const isPublic = publicPaths.includes(path) || (isOpen && path !== '/')
      const isLocal = isOwnBrowser(request.socket.remoteAddress, request.headers.host)
      if (!isPublic && (!isLocal || showsProxy(request))) refuseRemote(response)
      else if (path === '/') pages(request, response)
      else routes(request, response)
    }
  }

  /** Ends the port and its connections. */
  close(): void {
    this.#server.close()
    this.#server.closeAllConnections()
  }

  /** Rewrites the configured prefix of the admin commands to the handler's: `/admin/ruok` becomes `/commands/ruok`. */
  #normalizeCommandPath(url: string): string {
    const { commandPath } = this.#address
    const rest = url.slice(commandPath.length)
    const isCommand = url.startsWith(commandPath) && /^([/?]|$)/.test(rest)
    return isCommand ? `/commands${rest}` : url
  }
}

/**
 * Returns true for a loopback request, direct or tunnelled. Only those get the dashboard and the admin routes, which
 * show znodes and their names, and the port may be exposed for metrics. The Host header must be `localhost` or an IP address,
 * to prevent DNS rebinding.
 */
export function isOwnBrowser(address = '', host = 'localhost'): boolean {
  const name = host.replace(/:\d+$/, '').replace(/^\[|\]$/g, '')
  const isLoopback = /^(::ffff:)?127\.|^::1$/.test(address)
  return isLoopback && (name === 'localhost' || isIP(name) !== 0)
}

function refuseRemote(response: ServerResponse): void {
  response.writeHead(403, { 'content-type': 'text/plain; charset=utf-8' })
  response.end(
    'The dashboard and the admin routes have no login, so they answer only this machine. From others, use a tunnel\n' +
      '(ssh -L or kubectl port-forward), and open it as localhost.\n',
  )
}

/** Answers while the peer loads its data. */
function answerOpening(request: IncomingMessage, response: ServerResponse): void {
  const isLive = request.url === '/livez'
  response.writeHead(isLive ? 200 : 503, { 'content-type': 'text/plain; charset=utf-8' })
  response.end(isLive ? 'ok\n' : 'the peer is loading its data\n')
}
