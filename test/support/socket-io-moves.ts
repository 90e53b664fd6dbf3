/** Reconnects a client of Socket.IO, as a load balancer would. */
import type { AddressInfo } from 'node:net'
import type { Socket } from 'socket.io-client'
import { nextEvent, type Replica } from './socket-io-replicas.ts'

/** Connects a client that has lost its connection to this replica. */
export async function moveTo({ io }: Replica, client: Socket): Promise<void> {
  const { port } = io.httpServer.address() as AddressInfo
  Reflect.set(client.io, 'uri', `http://127.0.0.1:${port}`)
  await nextEvent(client.connect(), 'connect')
}
