/** One replica of replicas.ts: `SERVER PORT OPTIONS`. */
import type { OpenOptions } from 'conclave'
import { join, type App } from 'conclave/recipes'
import { answerRequests, tell } from '../../../support/processes/ipc.ts'
import { rateLimitServers } from './rate-limit-servers.ts'
import { scan } from './scan.ts'
import { sessionServers } from './session-servers.ts'

/** Each listens at this port of 127.0.0.1. */
const servers = {
  ...rateLimitServers,
  ...sessionServers,
  none: () => Promise.resolve(),
} satisfies Record<string, (app: App, port: number) => Promise<unknown>>

export type ServerName = keyof typeof servers
export type ReplicaRequest =
  | { readonly type: 'leads' | 'is-ok' }
  | { readonly type: 'scan'; readonly limit: number; readonly count: number }

const [server, port, options] = process.argv.slice(2) as [ServerName, string, string]
const app = await join(JSON.parse(options) as OpenOptions, '/shop')
process.once('SIGTERM', () => void app.close().then(() => process.exit(0)))
await servers[server](app, Number(port))

answerRequests((request: ReplicaRequest) => {
  if (request.type === 'scan') return scan(app, request.limit, request.count)
  return request.type === 'is-ok' ? app.health().ok : app.peer.status().peer?.role === 'leader'
})
tell('ready')
