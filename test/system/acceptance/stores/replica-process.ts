/** One replica of replicas.ts: `SERVER PORT OPTIONS OPENING`. */
import { open, type ReplicaOptions, type SharedPeer } from 'conclave'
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
/** How the process opens its peer: as `join` does with options, or with `open` in one of the two threads. */
export type Opening = 'share' | 'worker' | 'inline'

/** A further server, whose store has `read: 'local'`. */
export interface Serving {
  readonly server: keyof typeof sessionServers
  readonly port: number
  /** Its app: that of the process, one that shares the peer without hosting it, or a client of either kind. */
  readonly via?: 'own' | 'sharer' | 'client' | 'zk'
  readonly maxStaleMs?: number | undefined
  readonly timeoutMs?: number
}

export type ReplicaRequest =
  | ({ readonly type: 'serve' } & Serving)
  | { readonly type: 'leads' | 'is-ok' | 'voter-count' }
  | { readonly type: 'scan'; readonly limit: number; readonly count: number }

const [server, port, text, thread] = process.argv.slice(2) as [ServerName, string, string, Opening]
const options = JSON.parse(text) as ReplicaOptions
const peer = thread === 'share' ? undefined : await open({ ...options, thread })
const app = await join(peer ?? options, '/shop')
process.once('SIGTERM', () => void app.close().then(() => process.exit(0)))
await servers[server](app, Number(port))

async function serve({ via = 'own', maxStaleMs, ...site }: Serving): Promise<void> {
  const sources = {
    sharer: options,
    client: { ...options, replica: false },
    zk: `zk://127.0.0.1:${options.zookeeper?.port}`,
  }
  const own = via === 'own' ? app : await join(sources[via], '/shop')
  await sessionServers[site.server](own, site.port, {
    read: 'local',
    maxStaleMs,
    timeoutMs: site.timeoutMs,
  })
}

answerRequests((request: ReplicaRequest) => {
  if (request.type === 'serve') return serve(request)
  if (request.type === 'scan') return scan(app, request.limit, request.count)
  if (request.type === 'is-ok') return app.health().ok
  const status = peer?.status() ?? (app.peer as SharedPeer).status().peer
  if (request.type === 'leads') return status?.role === 'leader'
  return status?.members.filter(({ role }) => role === 'voter').length
})
tell('ready')
