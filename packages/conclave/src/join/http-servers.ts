/** What Node's servers need for a drain: their `close()` returns no promise, and leaves busy connections open. */
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { Server as HttpServer, ServerResponse } from 'node:http'
import { Server } from 'node:net'

/** How long a closed server keeps a connection on which the client may already be sending its next request. */
const lingerMs = 250

interface Exchange {
  readonly server: HttpServer
  readonly response: ServerResponse
}

/**
 * Ends the keep-alive connections of all HTTP servers that have stopped listening, until the returned function is
 * called. `close()` ends only the connections that are idle at that moment. A proxy would go on using the others.
 */
export function endKeepAlive(): () => void {
  const onRequest = (message: unknown): void => {
    const { server, response } = message as Exchange
    if (!server.listening) response.setHeader('connection', 'close')
  }
  // This response has promised to keep the connection. Node starts the idle timer right after this event.
  const onResponse = (message: unknown): void => {
    const { server } = message as Exchange
    if (!server.listening) server.keepAliveTimeout = lingerMs
  }
  subscribe('http.server.request.start', onRequest)
  subscribe('http.server.response.finish', onResponse)
  return () => {
    unsubscribe('http.server.request.start', onRequest)
    unsubscribe('http.server.response.finish', onResponse)
  }
}

/** If `result` is a server, as `server.close()` returns it, or a list with servers, waits for their last connections. */
export async function serversClosed(result: unknown): Promise<void> {
  await Promise.all([result].flat().map((one) => (one instanceof Server ? closed(one) : one)))
}

function closed(server: Server): Promise<void> {
  return new Promise((resolve) => {
    server.once('close', resolve)
    // Without connections, the event may have passed.
    server.getConnections((_, count) => count === 0 && resolve())
  })
}
