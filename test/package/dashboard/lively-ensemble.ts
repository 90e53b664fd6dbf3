/** Three peers in this process, and a small service on them: members, locks, leaders, jobs and partitions. */
import { mkdtemp, rm } from 'node:fs/promises'
import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join as joinPath } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { open, type Peer } from 'conclave'
import { dashboard, type DashboardOptions } from 'conclave/dashboard'
import { join, type App } from 'conclave/recipes'
import { freePorts } from '../../support/processes/free-ports.ts'

const host = '127.0.0.1'

/** Peers with the pages of the first one. */
export interface LivelyEnsemble extends AsyncDisposable {
  readonly peers: readonly Peer[]
  /** The address of the pages. */
  readonly address: string
}

/** Starts the peers, and serves the pages below `/admin`. */
export async function startEnsemble(options: DashboardOptions = {}): Promise<LivelyEnsemble> {
  const directory = await mkdtemp(joinPath(tmpdir(), 'conclave-dashboard-'))
  const ports = await freePorts(3)
  const ensemble = ports.map((port, at) => ({ id: at + 1, host, port }))
  const peers = await Promise.all(
    ensemble.map(({ id }) => open({ id, dir: joinPath(directory, `peer-${id}`), ensemble })),
  )
  const [first] = peers
  if (first === undefined) throw new Error('there is no peer')
  const pages = dashboard(first, { authorize: () => true, ...options })
  await Promise.all(peers.map((peer) => peer.ready()))
  const server = createServer(pages)
  await new Promise<void>((resolve) => server.listen(0, host, resolve))
  const { port } = server.address() as AddressInfo
  return {
    peers,
    address: `http://${host}:${port}/admin`,
    async [Symbol.asyncDispose]() {
      await closed(server)
      await Promise.all(peers.map((peer) => peer.close()))
      await rm(directory, { recursive: true, force: true })
    },
  }
}

function closed(server: Server): Promise<void> {
  return new Promise((resolve) => {
    server.close(() => resolve())
  })
}

const untilAborted = ({ signal }: { readonly signal: AbortSignal }): Promise<void> =>
  new Promise((resolve) => signal.addEventListener('abort', () => resolve(), { once: true }))

/** Lets four processes of a shop work: one for each peer, and one more. Returns them. */
export async function startShop(peers: readonly Peer[]): Promise<readonly App[]> {
  const apps: App[] = []
  for (const [at, peer] of [...peers, ...peers.slice(0, 1)].entries()) {
    const id = at < 3 ? `web-${at + 1}` : 'worker-1'
    const address = `http://10.0.0.${at + 11}:8080`
    apps.push(
      await join(peer, '/shop', {
        id,
        onError: () => undefined,
        member: { address, version: '1.4.2' },
      }),
    )
  }
  const [first, second, third, worker] = apps as [App, App, App, App]
  for (const app of [third, first, second]) {
    app.lead('mail-poller', async (leadership) => {
      await leadership.publish('imap://mail.example.org')
      await untilAborted(leadership)
    })
    app.partitions('orders', { count: 12 }, untilAborted)
  }
  const longer = ({ signal }: { readonly signal: AbortSignal }): Promise<unknown> =>
    delay(120_000, undefined, { signal }).catch(() => undefined)
  for (const app of [second, worker, first]) {
    void app.lock('invoice/2026-0417', longer).catch(() => undefined)
    await app.ready()
  }
  void worker.semaphore('exports', 2, longer).catch(() => undefined)
  worker.schedule('nightly-report', '15 23 * * *', () => undefined)
  third.schedule('clean-baskets', { everyMs: 5_000 }, () => delay(340))
  first.schedule('sync-prices', { everyMs: 7_000 }, () => {
    throw new Error('the price list is empty')
  })
  await second.once('migration-42', () => 'done')
  return apps
}

/** Lets a worker send a backlog of mails, of which some fail. The queue is deleted at the end. */
export async function startMails(app: App): Promise<AsyncDisposable> {
  const mails = app.queue<number>('mails')
  await mails.addAll(
    Array.from({ length: 3_000 }, (_, data) => ({ data, id: `order-${7_000 + data}` })),
  )
  const worker = mails.work(
    async ({ data, fatal }) => {
      await delay(180 + (data % 50))
      if (data % 17 === 0) throw fatal(new Error(`550 no mailbox customer${data}@example.com`))
      if (data % 23 === 0) throw new Error('connect ETIMEDOUT 10.0.3.7:587')
    },
    { retry: { attempts: 5, backoffMs: 60_000 } },
  )
  return {
    async [Symbol.asyncDispose]() {
      await worker.stop()
      await mails.delete({ dropJobs: true })
    },
  }
}
