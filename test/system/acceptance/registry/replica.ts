/**
 * A replica with the options of the README. It campaigns for a leadership, and raises a counter under a lock, with a pause of
 * `argv[2]` ms between two calls. With `Infinity` it is idle after the first. With the variable `INVOICES` it also does the work
 * of invoices.ts. With `CLIENT` it is no replica.
 */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { httpHandler } from 'conclave/http'
import { join } from 'conclave/recipes'
import { answerRequests, tell } from '../../../support/processes/ipc.ts'
import { nowMs, sleep } from '../../../support/processes/waiting.ts'
import { crash, type Crash } from './bug.ts'
import { openInvoices, type InvoiceNotice } from './invoices.ts'

/** `lock` is that of the counter, and `long-lock` the one of the request `hold`. */
export type Ownership = 'lock' | 'long-lock' | 'leadership'

export type Notice = { readonly atMs: number } & (
  | InvoiceNotice
  | { readonly type: 'joining' }
  /** The replica was the owner at `atMs`, as far as its signal knew. */
  | { readonly type: Ownership; readonly token: bigint }
  | { readonly type: 'count'; readonly count: number; readonly calledMs: number }
  /** A read has returned this value of the counter. */
  | { readonly type: 'seen'; readonly count: number }
  | { readonly type: 'failure' | 'warning'; readonly code: unknown; readonly message: string }
)

/** `drain` ends the calls, as a load balancer does before SIGTERM. */
export type Request =
  | 'status'
  | 'session'
  | 'hold'
  | 'flood'
  | 'metrics'
  | 'drain'
  | Crash
  | { readonly audit: readonly number[] }

interface Owned {
  readonly token: bigint
  readonly signal: AbortSignal
}

const report: (notice: Notice) => void = tell

/** Returns false if the ownership has ended. The clock is read first, so a stall cannot make a report late. */
function reportOwned(type: Ownership, { token, signal }: Owned): boolean {
  const atMs = nowMs()
  if (signal.aborted) return false
  report({ type, token, atMs })
  return true
}

function reportError(type: 'failure' | 'warning', error: unknown): void {
  const { code, message } = error as NodeJS.ErrnoException
  report({ type, code, message, atMs: nowMs() })
}

const pauseMs = Number(process.argv[2])
const { ENSEMBLE = '', SECRET, BACKUP, INVOICES, CLIENT } = process.env
const options = { dir: '.conclave', ensemble: ENSEMBLE, secret: SECRET, backup: BACKUP }
process.on('warning', (warning) => reportError('warning', warning))
report({ type: 'joining', atMs: nowMs() })
const source = CLIENT === undefined ? options : { ...options, replica: false }
// The lock of `hold` never ends by itself, so a grace period would only delay each stop. With a `drain`, the process exits with 0.
export const app = await join(source, '/shop', {
  closeOnSignals: { graceMs: 0, drain: () => undefined },
})
// The replica counts as ready at its first write, so the migration comes before that.
const invoices =
  INVOICES === undefined
    ? undefined
    : await openInvoices(app, INVOICES === 'durable', (one) => report({ ...one, atMs: nowMs() }))

app.lead('leader', async (leadership) => {
  while (reportOwned('leadership', leadership)) await sleep(100)
})

async function raiseCounter(): Promise<void> {
  await app.lock('count', async (held) => {
    reportOwned('lock', held)
    // An owner that is cut off waits in this call until its signal aborts.
    const [calledMs, reporting] = [nowMs(), setInterval(reportOwned, 100, 'lock', held)]
    const adding = app.counter('count').add(1, { signal: held.signal })
    const count = await adding.finally(() => clearInterval(reporting))
    report({ type: 'count', count, calledMs, atMs: nowMs() })
    reportOwned('lock', held)
  })
}

/** Waits for a lock, and keeps it until it is lost. */
function hold(): void {
  const holding = app.lock('long', async (held) => {
    while (reportOwned('long-lock', held)) await sleep(100)
  })
  holding.catch((error: unknown) => {
    if ((error as { code?: string }).code !== 'LOCK_LOST') reportError('failure', error)
  })
}

/** Reads its own `/metrics`, which works on a machine that is cut off too. */
async function scrape(): Promise<string> {
  const server = createServer(httpHandler(app.peer)).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const response = await fetch(`http://127.0.0.1:${(server.address() as AddressInfo).port}/metrics`)
  return response.text().finally(() => server.close())
}

/** Keeps thousands of writes and of large reads in flight for 10 s. Returns the number of answers. */
async function flood(): Promise<number> {
  const [session, untilMs] = [await app.session(), nowMs() + 10_000]
  const { path } = await session.create('/flood-', new Uint8Array(100_000), { sequential: true })
  await session.create(`${path}/small`)
  let answerCount = 0
  const callers = Array.from({ length: 4_000 }, async (_, at) => {
    for (; nowMs() < untilMs; answerCount += 1)
      await (at % 4 === 0 ? session.get(path) : session.set(`${path}/small`, 'x'))
  })
  await Promise.all(callers)
  return answerCount
}

let isDraining = false

async function keepCalling(call: () => Promise<void>): Promise<void> {
  for (;;) {
    await call().catch((error: unknown) => reportError('failure', error))
    if (pauseMs === Infinity) return
    await sleep(pauseMs)
    if (isDraining) return
  }
}

const calling = Promise.all([
  keepCalling(raiseCounter),
  invoices && keepCalling(() => invoices.next()),
])
/** The further requests of a program that imports this one. */
export const moreRequests = new Map<unknown, () => unknown>()

answerRequests((request: Request) => {
  if (moreRequests.has(request)) return moreRequests.get(request)!()
  if (request === 'status') return app.peer.status().peer
  if (request === 'session') return app.session().then(({ id }) => id)
  if (request === 'flood') return flood()
  if (request === 'metrics') return scrape()
  if (typeof request === 'object') return invoices!.audit(request.audit)
  if (request === 'hold') hold()
  else if (request === 'drain') isDraining = true
  else crash(request)
  return isDraining ? calling : undefined
})
