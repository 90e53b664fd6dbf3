/**
 * A process of direct.ts. A replica sends and receives numbered messages in each of several ways. With the role `browser`,
 * it is the Socket.IO client that receives the broadcasts.
 */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { createAdapter as createRedisAdapter } from '@socket.io/redis-adapter'
import type { ReplicaOptions } from 'conclave'
import { join } from 'conclave/recipes'
import { createAdapter } from 'conclave/socket.io'
import { Redis } from 'ioredis'
import { Server, type ServerOptions } from 'socket.io'
import { io as connect } from 'socket.io-client'
import { answerRequests, tell } from '../test/support/processes/ipc.ts'
import { nowMs, sleep } from '../test/support/processes/waiting.ts'

export type Way = 'direct' | 'logged' | 'redis' | 'io-direct' | 'io-logged' | 'io-redis'

export interface Settings {
  readonly role: 'sender' | 'receiver' | 'browser'
  readonly options?: ReplicaOptions
  readonly redisPort?: number
}

/** It has the time at which it was sent, or its number in a flood. */
interface Message {
  readonly atMs?: number
  readonly number?: number
  readonly text: string
}

const { role, options, redisPort } = JSON.parse(process.argv[2] ?? '') as Settings
const text = 'x'.repeat(100)
/** A flood has this many messages in flight. Each receiver confirms every hundredth. */
const [window, confirmedEvery] = [500, 100]
const senders = new Map<Way, (message: Message) => unknown>()
const ports: Partial<Record<Way, number>> = {}
let latenciesMs: number[] = []
let onConfirmed = (): void => undefined

function receiver(confirm: () => unknown): (message: Message) => void {
  return ({ atMs, number = 1 }) => {
    if (atMs !== undefined) latenciesMs.push(nowMs() - atMs)
    else if (number % confirmedEvery === 0) confirm()
  }
}

const app = options && (await join(options, '/bench', { onWait: () => undefined }))

async function startReplica(): Promise<void> {
  if (app === undefined) return
  for (const way of ['direct', 'logged'] as const) {
    const channels =
      way === 'direct' ? app.channels<Message>(way, { direct: true }) : app.channels<Message>(way)
    senders.set(way, (message) => channels.publish('out', message))
    const confirm = (): unknown => channels.publish('back', { text: '' })
    if (role === 'sender') await channels.subscribe('back', () => onConfirmed())
    else await channels.subscribe('out', receiver(confirm))
  }
  if (redisPort === undefined) return
  const redis = (): Redis => new Redis(redisPort, '127.0.0.1', { enableAutoPipelining: true })
  const [publisher, subscriber] = [redis(), redis()]
  const receive = receiver(() => publisher.publish('back', ''))
  senders.set('redis', (message) => publisher.publish('out', JSON.stringify(message)))
  subscriber.on('message', (_, json) =>
    role === 'sender' ? onConfirmed() : receive(JSON.parse(json) as Message),
  )
  await subscriber.subscribe(role === 'sender' ? 'back' : 'out')
  await serve('io-direct', createAdapter(app, { direct: true }))
  await serve('io-logged', createAdapter(app))
  await serve('io-redis', createRedisAdapter(redis(), redis()))
}

async function serve(way: Way, adapter: ServerOptions['adapter']): Promise<void> {
  const http = createServer()
  await once(http.listen(0, '127.0.0.1'), 'listening')
  ports[way] = (http.address() as AddressInfo).port
  const io = new Server(http, { adapter })
  io.on('connection', (socket) => {
    if (role === 'receiver') void socket.join('far')
    socket.on('back', () => onConfirmed())
  })
  senders.set(way, (message) => io.to('far').emit('out', message))
}

const answers = {
  ports: () => ports,
  cpuMs() {
    const { user, system } = process.cpuUsage()
    return (user + system) / 1_000
  },
  /** Returns the latencies since the last call, once there are `count`. */
  async latencies(count: number) {
    while (latenciesMs.length < count) await sleep(10)
    const taken = latenciesMs
    latenciesMs = []
    return taken
  },
  /** Listens at a receiver's server, and confirms at the sender's. */
  async browse(urls: readonly [receiver: string, sender: string]) {
    const [far, near] = urls.map((url) => connect(url, { transports: ['websocket'] }))
    far?.on(
      'out',
      receiver(() => near?.emit('back')),
    )
    while (far?.connected !== true || near?.connected !== true) await sleep(10)
  },
  /** Sends `perTurn` messages every 10 ms. */
  async pace({ way, turns, perTurn }: { way: Way; turns: number; perTurn: number }) {
    const startMs = nowMs()
    for (let turn = 1; turn <= turns; turn += 1) {
      for (let sent = 0; sent < perTurn; sent += 1) senders.get(way)?.({ atMs: nowMs(), text })
      await sleep(startMs + 10 * turn - nowMs())
    }
  },
  /** Returns the messages a second that all receivers have got. */
  async flood({ way, ms, receiverCount }: { way: Way; ms: number; receiverCount: number }) {
    const [send, startMs] = [senders.get(way), nowMs()]
    let [sent, confirmations, wake] = [0, 0, (): void => undefined]
    const confirmed = (): number => Math.floor(confirmations / receiverCount) * confirmedEvery
    onConfirmed = () => {
      confirmations += 1
      wake()
    }
    do {
      while (nowMs() < startMs + ms && sent < confirmed() + window) {
        for (let count = 0; count < confirmedEvery; count += 1)
          send?.({ number: (sent += 1), text })
      }
      if (confirmed() < sent) await new Promise<void>((resolve) => (wake = resolve))
    } while (nowMs() < startMs + ms || confirmed() < sent)
    return (sent * 1_000) / (nowMs() - startMs)
  },
}

export type Request = readonly [name: keyof typeof answers, argument?: unknown]

await startReplica()
answerRequests(([name, argument]: Request) => answers[name](argument as never))
tell('ready')
