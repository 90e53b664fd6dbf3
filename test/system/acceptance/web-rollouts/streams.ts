/** Clients whose connections never end by themselves. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { io, type Socket } from 'socket.io-client'
import { WebSocket } from 'ws'
import { sleep, until } from '../../../support/processes/waiting.ts'
import type { Replica } from './replica.ts'

/** Connects to a replica that is about to stop. Returns the check to run after that stop. */
export type OpenStreams = (replica: Replica, successor: Replica) => Promise<() => Promise<void>>

async function connected({ port }: Replica): Promise<Socket> {
  const client = io(`http://127.0.0.1:${port}`, { transports: ['websocket'], forceNew: true })
  await once(client as never, 'welcome')
  return client
}

/** Connects a client that answers nothing, and one that must recover at `successor`. */
export async function withSocketIo(
  replica: Replica,
  successor: Replica,
): Promise<() => Promise<void>> {
  const [silent, moving] = [await connected(replica), await connected(replica)]
  const { ws } = silent.io.engine.transport as unknown as {
    ws: { pause(): void; terminate(): void }
  }
  ws.pause()
  Object.assign(moving.io, { uri: `http://127.0.0.1:${successor.port}` })
  moving.io.opts.port = successor.port
  return async () => {
    await until('the client has reconnected', () => moving.connected)
    assert.ok(moving.recovered, 'the client has not recovered')
    for (const client of [silent, moving]) client.disconnect()
    ws.terminate()
  }
}

/** Opens a stream of server-sent events, which must end in order after a whole event. */
export async function withEventStream({ port }: Replica): Promise<() => Promise<void>> {
  const response = await fetch(`http://127.0.0.1:${port}/events`)
  const events = response.text().catch(String)
  await sleep(500)
  return async () => assert.match(await events, /^retry: \d+\n\n(data: tick\n\n)+$/)
}

/** Connects a client that answers nothing, and one that must be told that the server is going away. */
export async function withWebSockets({ port }: Replica): Promise<() => Promise<void>> {
  const url = `ws://127.0.0.1:${port}`
  const [silent, active] = [new WebSocket(url), new WebSocket(url)]
  await Promise.all([once(silent, 'message'), once(active, 'message')])
  silent.pause()
  const closed = once(active, 'close')
  return async () => {
    assert.equal((await closed)[0], 1001)
    silent.terminate()
  }
}
