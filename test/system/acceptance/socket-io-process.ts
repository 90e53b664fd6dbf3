/** A replica of socket-io.ts: a Socket.IO server that broadcasts ascending numbers. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { share } from 'conclave'
import { join } from 'conclave/recipes'
import { createAdapter } from 'conclave/socket.io'
import { Server } from 'socket.io'
import { answerRequests, tell } from '../../support/processes/ipc.ts'

const [dir = '', ensemble = ''] = process.argv.slice(2)
const peer = await share({ dir, ensemble })
const app = await join(peer, '/chat')
const http = createServer()
await once(http.listen(0, '127.0.0.1'), 'listening')
const io = new Server(http, { adapter: createAdapter(app) })
let sentCount = 0
let sending: NodeJS.Timeout | undefined

const answers = {
  port: () => (http.address() as AddressInfo).port,
  status: () => peer.status().peer,
  sockets: async () => (await io.fetchSockets()).length,
  send: () => {
    sending = setInterval(() => io.emit('number', process.pid, (sentCount += 1)), 5)
  },
  stop: () => {
    clearInterval(sending)
    return sentCount
  },
  close: async () => {
    clearInterval(sending)
    await io.close()
    await app.close()
    await peer.close()
    return sentCount
  },
}

export type Request = keyof typeof answers

answerRequests((request: Request) => answers[request]())
tell('ready')
