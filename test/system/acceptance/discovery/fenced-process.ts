/**
 * One replica of a service that may lose its quorum. It changes an account under a lock that PostgreSQL fences, runs a job, and
 * uses a topic. Calls may fail, and are made again. fenced-work.ts checks what it tells.
 */
import { share } from 'conclave'
import { join } from 'conclave/recipes'
import { Pool } from 'pg'
import { changeBalance } from '../../../../examples/fencing.ts'
import { answerRequests, tell } from '../../../support/processes/ipc.ts'
import { sleep } from '../../../support/processes/waiting.ts'
import type { ReplicaSettings } from './replica-process.ts'

export interface FencedSettings extends ReplicaSettings {
  /** The number of this replica. */
  readonly self: number
  readonly database: string
}

/** `mark` writes a znode, by which `isMarked` recognizes the data later. */
export type FencedRequest = 'status' | 'finish' | 'mark' | 'isMarked'

export type FencedNotice =
  | { readonly type: 'opened' | 'writing' | 'refused' }
  | { readonly type: 'ready'; readonly ensembleId: undefined }
  | { readonly type: 'booked'; readonly balance: number; readonly ensembleId: number | undefined }
  | { readonly type: 'scheduled'; readonly plannedMs: number }
  | { readonly type: 'heard'; readonly from: number; readonly number: number }
  | { readonly type: 'warned'; readonly code: string | undefined; readonly message: string }

const settings = JSON.parse(process.argv[2] ?? '{}') as FencedSettings
const say = (notice: FencedNotice): void => tell(notice)
const database = new Pool({ connectionString: settings.database, max: 1 })
let loops: readonly Promise<void>[] = []
let isCalling = true

process.on('warning', ({ code, message }: Error & { code?: string }) => {
  say({ type: 'warned', code, message })
})
const peer = await share(settings.options)
const app = await join(peer, '/shop', { waitForSession: false, onError: () => undefined })
process.on('SIGTERM', () => void close())
answerRequests(answer)
say({ type: 'opened' })

await peer.ready()
const news = app.topic<{ from: number; number: number }>('news')
let publishedCount = 0
app.schedule('job', { everyMs: settings.job.everyMs }, ({ plannedAt }) => {
  say({ type: 'scheduled', plannedMs: plannedAt.getTime() })
})
loops = [
  repeat(book),
  repeat(() => news.publish({ from: settings.self, number: (publishedCount += 1) })),
]
// Subscribes once: the subscription must outlive whatever happens to the ensemble.
const events = await news.subscribe({ timeoutMs: Infinity })
say({ type: 'ready', ensembleId: undefined })
for await (const event of events) {
  if (event.type === 'message') say({ type: 'heard', ...event.message })
}

async function book(): Promise<void> {
  let booked: FencedNotice | undefined
  try {
    await changeBalance(app, database, 'shop', (before) => {
      booked = { type: 'booked', balance: before + 1, ensembleId: peer.status().peer?.ensembleId }
      say({ type: 'writing' })
      return before + 1
    })
    if (booked !== undefined) say(booked)
  } catch (error) {
    if (String(error).includes('has a later owner')) say({ type: 'refused' })
  }
}

async function repeat(call: () => Promise<unknown>): Promise<void> {
  while (isCalling) {
    await call().catch(() => undefined)
    await sleep(500 + 1_000 * Math.random())
  }
}

async function answer(request: FencedRequest): Promise<unknown> {
  if (request === 'status') return peer.status().peer
  if (request === 'mark') return (await app.session()).create('/mark', '')
  if (request === 'isMarked') {
    return (await (await app.session()).exists('/mark', { read: 'linearizable' })) !== undefined
  }
  isCalling = false
  return Promise.all(loops)
}

async function close(): Promise<void> {
  isCalling = false
  await app.close().catch(() => undefined)
  await peer.close()
  process.exit(0)
}
