/**
 * How the processes of a machine reach their peer's relay for direct channels: they upgrade an HTTP request on its admin
 * socket. So the relay needs no socket file of its own.
 */
import type { IncomingMessage, Server } from 'node:http'
import type { Socket } from 'node:net'
import { join } from 'node:path'
import { CoordinationError } from '@conclave/core'
import { socketStream, type RelayAccess, type Stream } from '@conclave/net'
import { realClock, tooOld } from '@conclave/runtime'
import { adminSocket, connectToFile } from './socket-file.ts'

const protocol = 'conclave-relay'
const path = '/v1/relay'

/** Passes each upgraded connection of the admin socket to `serve`. */
export function acceptRelayClients(admin: Server, serve: (stream: Stream) => void): void {
  admin.on('upgrade', (request: IncomingMessage, socket: Socket, head: Buffer) => {
    if (request.headers.upgrade !== protocol) return declineUpgrade(admin, request, socket, head)
    const stream = socketStream(socket, head)
    socket.write(
      `HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: ${protocol}\r\n\r\n`,
    )
    serve(stream)
  })
}

/** Has the server read the request again without its `Upgrade`, such as that of `curl --http2`, and answer it as usual. */
function declineUpgrade(
  admin: Server,
  request: IncomingMessage,
  socket: Socket,
  head: Buffer,
): void {
  const fields = Object.entries(request.headersDistinct).flatMap(([name, values = []]) =>
    name === 'upgrade' ? [] : values.map((value) => `${name}: ${value}`),
  )
  const lines = [`${request.method} ${request.url} HTTP/${request.httpVersion}`, ...fields, '', '']
  socket.unshift(Buffer.concat([Buffer.from(lines.join('\r\n'), 'latin1'), head]))
  admin.emit('connection', socket)
}

/** Connects to the relay of the peer in `dir`. Rejects with `UNIMPLEMENTED` if that peer is too old. */
export function dialLocalRelay(dir: string, signal: AbortSignal): Promise<Stream> {
  return new Promise((resolve, reject) => {
    // Only a process that uses direct channels loads HTTP for them.
    const asking = process.getBuiltinModule('node:http').request({
      createConnection: () => connectToFile(join(dir, adminSocket)),
      path,
      headers: { connection: 'Upgrade', upgrade: protocol },
    })
    // The option `signal` would also destroy the upgraded socket, before its last messages are sent.
    const abort = (): void => void asking.destroy(new Error('the app is closed'))
    signal.addEventListener('abort', abort)
    asking.on('close', () => signal.removeEventListener('abort', abort))
    asking.on('upgrade', (_, socket, head) => resolve(socketStream(socket, head)))
    asking.on('response', () => {
      reject(tooOldHost(dir))
      asking.destroy()
    })
    asking.on('error', ({ message }) => reject(new Error(`the peer in ${dir}: ${message}`)))
    asking.end()
  })
}

export function tooOldHost(dir: string): CoordinationError {
  return new CoordinationError(
    'UNIMPLEMENTED',
    `the peer in ${dir} ${tooOld.fact}; ${tooOld.remedy}`,
  )
}

export function localRelayAccess(dir: string): RelayAccess {
  return { clock: realClock, dial: (signal) => dialLocalRelay(dir, signal) }
}
