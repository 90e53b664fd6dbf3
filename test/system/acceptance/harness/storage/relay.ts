/** A TCP relay before the server. It lists the requests, and can withhold an answer, so that a kill hits a transfer for certain. */
import { once } from 'node:events'
import { connect, createServer, isIPv6, type AddressInfo, type Socket } from 'node:net'
import { Transform } from 'node:stream'
import { until } from '../../../../support/processes/waiting.ts'

export class Relay {
  /** The method and the path of each request. */
  readonly requests: string[] = []
  /** Where new connections lead. */
  serverPort: number
  /** The time that it adds to each round trip of a new connection. */
  latencyMs = 0
  readonly #listener = createServer({ noDelay: true }, (client) =>
    this.#onConnection(client),
  ).unref()
  readonly #clients = new Set<Socket>()
  #awaited: RegExp | null = null

  constructor(serverEndpoint: string) {
    this.serverPort = Number(new URL(serverEndpoint).port)
  }

  /** Returns the endpoint. The relay keeps no process alive. */
  async listen(host = '127.0.0.1', port = 0): Promise<string> {
    await once(this.#listener.listen(port, host), 'listening')
    return `http://${isIPv6(host) ? `[${host}]` : host}:${(this.#listener.address() as AddressInfo).port}`
  }

  /** Waits for the next request with this method, or its SQL, for an object of a chain. It reaches the server, but gets no answer. */
  stall(method: 'GET' | 'PUT'): Promise<void> {
    const statement = method === 'PUT' ? 'INSERT INTO' : 'SELECT encode'
    this.#awaited = new RegExp(`^${method} [^ ?]+/chains/|${statement}[^]+chains/`)
    return until(`a ${method} of a chain`, () => this.#awaited === null, 180_000)
  }

  /** Ends the connections of a lost machine, as the server's keepalive does in the end. */
  disconnect(host: string): void {
    for (const client of this.#clients) if (client.remoteAddress === host) client.destroy()
  }

  #onConnection(client: Socket): void {
    this.#clients.add(client.on('close', () => this.#clients.delete(client)))
    const server = connect(this.serverPort, '127.0.0.1').setNoDelay()
    // The connection of a machine that has lost its power stays open for many minutes.
    for (const socket of [client, server]) socket.unref()
    client.pipe(server)
    const answers = this.latencyMs > 0 ? server.pipe(delayBy(this.latencyMs)) : server
    answers.pipe(client)
    server.on('error', () => client.destroy())
    client.on('error', () => undefined).on('close', () => server.destroy())
    client.on('data', (chunk: Buffer) => {
      const text = chunk.toString('latin1')
      this.requests.push(...(/^[A-Z]+ \S+(?= HTTP\/)/.exec(text) ?? []))
      if (this.#awaited?.test(text) !== true) return
      this.#awaited = null
      answers.unpipe(client)
    })
  }
}

/** Passes each chunk on after this time, without holding up the next. */
function delayBy(ms: number): Transform {
  return new Transform({
    transform(chunk: Buffer, _, onTaken) {
      setTimeout(() => this.push(chunk), ms)
      onTaken()
    },
    flush: (onFlushed) => void setTimeout(onFlushed, ms),
  })
}
