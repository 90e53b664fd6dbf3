/** A service that calls the recipes of Conclave: as a replica, with `share()`, with `open()`, or over `zk://`. */
import { setImmediate } from 'node:timers/promises'
import { connect, open, share, type OpenOptions, type ReplicaOptions } from 'conclave'
import { KeyvConclave } from 'conclave/keyv'
import { join, type App, type SessionSource } from 'conclave/recipes'
import { fastifyRateLimitStore, fastifySessionStore } from 'conclave/stores'
import { answerRequests } from '../../../test/support/processes/ipc.ts'
import {
  answerCallers,
  machineMs,
  onSeen,
  page,
  pause,
  work,
  type CallersRequest,
  type Calls,
} from './callers.ts'
import { keyvCallsOf } from './keyv-calls.ts'
import { limitCallsOf, rate } from './limit-calls.ts'
import { manyKeysCallsOf } from './many-keys.ts'
import { routeCallsOf } from './route-calls.ts'
import { sessionReaderOf } from './session-calls.ts'

export type ConclaveRequest =
  | CallersRequest
  | { readonly type: 'open' | 'share'; readonly options: OpenOptions }
  | { readonly type: 'join'; readonly options: ReplicaOptions }
  | { readonly type: 'connect'; readonly port: number }

const value = new Uint8Array(100)
let calls: Calls = {}

answerRequests(async (request: ConclaveRequest): Promise<unknown> => {
  if (request.type === 'run' || request.type === 'seen') return answerCallers(request, calls)
  const path = `/${request.type}`
  calls = await callsOf(await joinAs(request, path), path)
  return 'ready'
})

async function joinAs(
  request: Exclude<ConclaveRequest, CallersRequest>,
  path: string,
): Promise<App> {
  if (request.type === 'join') return join(request.options, path)
  const source: SessionSource =
    request.type === 'connect'
      ? (options) => connect(`zk://127.0.0.1:${request.port}`, options)
      : await (request.type === 'open' ? open : share)(request.options)
  return join(source, path)
}

async function callsOf(app: App, path: string): Promise<Calls> {
  const session = await app.session()
  const announced = await app.value('announced', { initial: 0 })
  void (async () => {
    for await (const announcedMs of announced.changes()) if (announcedMs > 0) onSeen(announcedMs)
  })()
  const total = await app.value('total', { initial: 0 })
  const created = new Set<string>()
  const held = `held-${String(process.pid)}`
  await app.acquire(held)
  await app.once('shared', () => 1)
  const large = `${path}/large-${String(process.pid)}`
  const small = `${path}/small-${String(process.pid)}`
  await Promise.all([session.create(large, new Uint8Array(500_000)), session.create(small)])
  const lock = (name: string): Promise<unknown> => app.lock(name, () => 1)
  const lockWithSignal = (name: string): Promise<unknown> =>
    app.lock(name, ({ signal }) => signal.aborted)
  return {
    ...keyvCallsOf(
      new KeyvConclave(app, 'cache'),
      new KeyvConclave(app, 'cache', { read: 'local' }),
    ),
    ...webCallsOf(app),
    ...(await realTimeCallsOf(app)),
    'lock-new': lock,
    'lock-paced': lock,
    'lock-work': (name) => app.lock(name, work),
    'lock-work-signal': (name) =>
      app.lock(name, ({ signal }) => (signal.aborted ? undefined : work())),
    'lock-mixed': lock,
    'lock-reused': lock,
    'lock-contended': lockWithSignal,
    'lock-scattered': (name) => app.lock(name, () => setImmediate()).then(pause),
    'lock-signal': lockWithSignal,
    'try-lock': (name) => app.tryLock(name, () => 1),
    once: (name) => app.once(name, () => 1, { keepMs: 5_000 }),
    'try-refused': () => app.tryLock(held, () => 1),
    'once-done': (name) => app.once(name, () => 1),
    counter: (name) => app.counter(name).add(),
    'value-update': () => total.update((count) => count + 1),
    set(name) {
      if (created.has(name)) return session.set(`${path}/${name}`, value)
      created.add(name)
      return session.create(`${path}/${name}`, value)
    },
    'get-linearizable': () => session.get(small, { read: 'linearizable' }),
    'get-large': () => session.get(large),
    'set-get-large': () => Promise.all([session.set(small, value), session.get(large)]),
    announce: () => announced.update(machineMs),
  }
}

async function realTimeCallsOf(app: App): Promise<Calls> {
  const message = 'x'.repeat(100)
  const topic = app.topic<string | number>('messages')
  const subscription = await topic.subscribe()
  void (async () => {
    for await (const event of subscription) {
      if (event.type === 'gap') throw new Error('a subscriber has missed messages')
      if (typeof event.message === 'number') onSeen(event.message)
    }
  })()
  const map = app.map<string>('keys')
  const generous = app.limiter('generous', { limit: 1_000_000, perMs: 60_000 })
  const strict = app.limiter('strict', { limit: 1, perMs: 3_600_000 })
  let listening: Promise<unknown> | undefined
  return {
    ...manyKeysCallsOf(app.map('many')),
    async 'cache-get'(name) {
      // Not before the call, because `zk://` refuses a direct map.
      const pages = app.map<string>('pages', { direct: true })
      return (await pages.get(name)) ?? pages.set(name, page)
    },
    publish: () => topic.publish(message),
    'publish-time': () => topic.publish(machineMs()),
    async flood() {
      const pages = app.channels<string>('pages', { direct: true })
      await (listening ??= pages.subscribe('all', () => undefined, { onGap: () => undefined }))
      // At the cap of the tunnel's table, messages are refused.
      return pages.publish('all', page).catch(pause)
    },
    'map-get': (name) => map.get(name),
    'map-set': (name) => map.set(name, message),
    'map-increment': (name) => app.map('counts').increment(name),
    'limit-allowed': (name) => generous.take(name),
    'limit-refused': (name) => strict.take(name),
  }
}

function webCallsOf(app: App): Calls {
  const limiter = app.limiter('requests', { ...rate, exact: false })
  const sessions = fastifySessionStore(app, 'sessions')
  return {
    ...limitCallsOf(async (key) => (await limiter.take(key)).isAllowed),
    ...routeCallsOf(() => ({ limits: { store: fastifyRateLimitStore(app, 'routes') }, sessions })),
    'session-get': sessionReaderOf(sessions),
    'session-get-local': sessionReaderOf(fastifySessionStore(app, 'sessions', { read: 'local' })),
  }
}
