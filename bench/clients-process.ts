/** A replica or a client for clients.ts. It takes one lock, and is then idle, except for the requests of its parent. */
import { randomBytes } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join, type App } from 'conclave/recipes'
import { answerRequests, tell } from '../test/support/processes/ipc.ts'
import { nowMs } from '../test/support/processes/waiting.ts'

export interface Usage {
  readonly cpuMs: number
  readonly mebibytes: number
  readonly peakMebibytes: number
  /** The established TCP connections of its machine. */
  readonly socketCount: number
}

export interface Load {
  readonly work: 'locks' | 'messages'
  readonly callerCount: number
  /** The address of a port for ZooKeeper clients, to use instead. */
  readonly through?: string | undefined
}

export type Request =
  | 'status'
  | 'drain'
  | 'first-usage'
  | 'usage'
  | 'kept'
  | { readonly mebibyte: number }
  | { readonly holderCount: number }
  | Load

function usage(): Usage {
  const { user, system } = process.cpuUsage()
  const read = (file: string, pattern: RegExp): number =>
    Number(pattern.exec(readFileSync(file, 'utf8'))?.[1])
  return {
    cpuMs: (user + system) / 1_000,
    mebibytes: process.memoryUsage.rss() / 2 ** 20,
    // `maxRSS` would include the parent's memory at the fork.
    peakMebibytes: read('/proc/self/status', /VmHWM:\s*(\d+)/) / 1_024,
    socketCount: read('/proc/net/snmp', /^Tcp:(?: -?\d+){8} (\d+)/m),
  }
}

const { ENSEMBLE = '', SECRET, CLIENT } = process.env
const options = {
  dir: '.conclave',
  ensemble: ENSEMBLE,
  secret: SECRET,
  replica: CLIENT === undefined,
  zookeeper: { host: '0.0.0.0', port: 2181, requireAuth: false },
}
const app = await join(options, '/shop', { closeOnSignals: true })
const firstUsage = await app.lock('first', usage)
let zooKeeperApp: App | undefined
const holders: { readonly app: App; readonly signal: AbortSignal }[] = []

/** Each holder is a client with its own session, and keeps a lock. */
async function addHolder(): Promise<void> {
  const holder = await join(options, '/shop')
  const signal = await new Promise<AbortSignal>((resolve, reject) => {
    holder.lock(holder.id, (owner) => new Promise(() => resolve(owner.signal))).catch(reject)
  })
  holders.push({ app: holder, signal })
}

/** Returns the calls per second. A message counts once a subscriber has it. */
async function rateOf({ work, callerCount, through }: Load): Promise<number> {
  const own = through === undefined ? app : (zooKeeperApp ??= await join(through, '/shop'))
  const topic = own.topic<string>('load')
  const messages = await topic.subscribe()
  const call = (at: number): Promise<unknown> =>
    work === 'locks'
      ? own.lock(`lock-${at}`, () => undefined)
      : Promise.all([topic.publish('x'.repeat(100)), messages.next()])
  const begunMs = nowMs()
  let count = 0
  const callers = Array.from({ length: callerCount }, async (_, at) => {
    for (; nowMs() < begunMs + 250; count += 1) await call(at)
  })
  await Promise.all(callers)
  const tookMs = nowMs() - begunMs
  await messages[Symbol.asyncDispose]()
  return (1_000 * count) / tookMs
}

answerRequests(async (request: Request) => {
  if (request === 'status') return app.peer?.status().peer
  if (request === 'first-usage') return firstUsage
  if (request === 'usage') return usage()
  if (request === 'drain') return undefined
  if (request === 'kept') {
    await Promise.all(holders.map(async (one) => (await one.app.session()).sync()))
    return holders.filter(({ signal }) => !signal.aborted).length
  }
  if ('work' in request) return rateOf(request)
  if ('holderCount' in request) while (holders.length < request.holderCount) await addHolder()
  else {
    const session = await app.session()
    await Promise.all(
      Array.from({ length: 32 }, (_, at) =>
        session.create(`/${request.mebibyte}-${at}`, randomBytes(32 * 1_024)),
      ),
    )
  }
  return undefined
})
tell({ type: 'count', count: 0, atMs: nowMs() })
