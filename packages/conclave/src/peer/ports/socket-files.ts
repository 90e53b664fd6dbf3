/**
 * The socket files in the data directory of a running peer. Other processes of the same user reach the peer through
 * them, even if it has no port:
 *
 *   clients.address   the protocol of ZooKeeper's clients, for `connect('unix:DIR')`
 *   admin.address     HTTP, for the operator's tools and the relay of direct channels
 *
 * The peer opens even if the sockets cannot be created. `status().socketFailure` then has the reason.
 */
import { createServer, type RequestListener } from 'node:http'
import type { Socket } from 'node:net'
import { join } from 'node:path'
import { messageOf } from '@conclave/core/internal'
import type { Relay } from '@conclave/net'
import { clientServer, type Endpoint } from '@conclave/zookeeper'
import { ownHandle } from '@conclave/runtime'
import type { ClientSessions } from '../driver/client-sessions.ts'
import { acceptRelayClients } from '../../platform/relay-socket.ts'
import { adminSocket, clientsSocket, SocketFile } from '../../platform/socket-file.ts'

/** The HTTP route through which `recover` reaches a running peer. It is served only on the socket file. */
export const recoveryPath = '/v1/recovery'

/** Opens the socket files, which are deleted when the peer closes. Never rejects. */
export async function openSocketFiles(
  dir: string,
  clients: ClientSessions,
  endpoint: Endpoint,
  answerAdmin: RequestListener,
  relay: Relay,
): Promise<void> {
  const admin = ownHandle(createServer(answerAdmin))
  acceptRelayClients(admin, (stream) => relay.serve(stream))
  const connections = new Set<Socket>()
  admin.on('connection', (socket) => {
    connections.add(socket)
    socket.once('close', () => {
      connections.delete(socket)
      // A connection that never sent anything belongs to a process that stands by to take over the peer.
      if (socket.bytesRead === 0) clients.onStandbyGone()
    })
  })
  // A recovery responds after the peer has stopped, so exempt its connection from the cleanup below.
  admin.on('request', ({ url, socket }) => url === recoveryPath && connections.delete(socket))
  // Standby processes of `share()` hold a connection open without sending anything (share/peer-keeper.ts).
  clients.hasStandbys = () => [...connections].some(({ bytesRead }) => bytesRead === 0)
  const clientFile = new SocketFile(clientServer(endpoint), join(dir, clientsSocket))
  const files = [clientFile, new SocketFile(admin, join(dir, adminSocket))]
  clients.dismissLocal = () => {
    // Stop listening first, or the dismissed clients would reconnect to this peer.
    clientFile.close()
    return endpoint.dismissLocal()
  }
  // Register the cleanup before opening: the peer can fail at any time, and another process may then own the directory.
  clients.whenGone(() => {
    for (const file of files) file.close()
    for (const socket of connections) socket.destroy()
  })
  for (const file of files) {
    await file.open().catch((error: unknown) => {
      clients.socketFailure ??= messageOf(error)
    })
  }
}
