/** One replica of comparison.ts. It serves `/SERVICE.KIND/PATH`. */
import { once } from 'node:events'
import { createServer, type RequestListener } from 'node:http'
import type { OpenOptions } from 'conclave'
import { join } from 'conclave/recipes'
import type { Redis } from 'ioredis'
import { answerRequests, tell } from '../../../../support/processes/ipc.ts'
import { exportOf, type Kind } from './backend.ts'
import { dataServices } from './data-services.ts'
import { limitServices } from './limit-services.ts'

const services = { ...limitServices, ...dataServices }

export type ServiceName = keyof typeof services

export interface Settings {
  readonly options: OpenOptions
  readonly port: number
  readonly redisUrl: string
  readonly names: readonly ServiceName[]
}

const { options, port, redisUrl, names } = JSON.parse(process.argv[2] ?? '') as Settings
// The stores look for the versions of their hosts beside the main program.
process.argv[1] = 'main.js'
const app = await join(options, '/shop', { sessionTimeoutMs: 60_000 })
process.once('SIGTERM', () => void app.close().then(() => process.exit(0)))
const redis = new (exportOf('ioredis', 'Redis') as typeof Redis)(redisUrl, { lazyConnect: true })
const listeners = new Map<string, RequestListener>()
for (const service of names) {
  for (const kind of ['redis', 'default', 'strict'] satisfies Kind[]) {
    const name = `${service}.${kind}`
    const hashing = kind === 'strict' ? ({ hashKeys: true } as const) : {}
    listeners.set(name, await services[service]({ kind, name, app, hashing, redis, redisUrl }))
  }
}
// A store holds requests only briefly, which is not enough on a busy machine.
for (const service of names.filter((name) => name in limitServices)) {
  await app
    .limiter(`${service}.default`, { limit: 1, perMs: 1, exact: false })
    .ready({ timeoutMs: 60_000 })
}
const server = createServer((request, response) => {
  const [, name = '', path = ''] = String(request.url).split('/')
  listeners.get(name)?.(Object.assign(request, { url: `/${path}` }), response)
})
await once(server.listen(port, '127.0.0.1'), 'listening')
answerRequests(() => app.peer.status().peer?.role === 'leader')
tell('ready')
