/**
 * One replica of a service. It takes a lock, counts, writes and runs a job, and tells its parent process about each call.
 * ledger.ts checks that. The upgrade also runs this file on the release, so it only uses what the release has.
 */
import { open, share, type ReplicaOptions, type Status } from 'conclave'
import { join, type App, type Missed } from 'conclave/recipes'
import { answerRequests, tell } from '../../../support/processes/ipc.ts'
import { nowMs, sleep } from '../../../support/processes/waiting.ts'
import { liveBytes } from '../live-bytes.ts'

export interface ReplicaSettings {
  readonly options: ReplicaOptions
  readonly job: { readonly everyMs: number; readonly missed: Missed }
  /** If not, it ignores SIGTERM, as the first process of a container does without a handler. */
  readonly closes: boolean
  /** Whether it calls `share()`, as the README does, instead of `open()`. */
  readonly shares: boolean
}

/** `finish` ends the calls, and answers when the last one has returned. */
export type ReplicaRequest = 'status' | 'memory' | 'finish' | 'count'

export type Notice =
  | { readonly type: 'opened' | 'adding' }
  | { readonly type: 'ready'; readonly ensembleId: number | undefined }
  | { readonly type: 'added'; readonly count: number }
  | { readonly type: 'locked'; readonly token: bigint; readonly atMs: number }
  | { readonly type: 'ran'; readonly token: bigint; readonly plannedMs: number }
  | { readonly type: 'wrote'; readonly tookMs: number }
  | { readonly type: 'failed' | 'close-failed'; readonly why: string }

const { options, job, closes, shares } = JSON.parse(process.argv[2] ?? '{}') as ReplicaSettings
const say = (notice: Notice): void => tell(notice)
let app: App | undefined
let loops: readonly Promise<void>[] = []
let isCalling = true
let isClosing = false

const peer = await (shares ? share(options) : open(options))
void peer.closed.then((error) => error && fail('the peer', error))
process.on('SIGTERM', () => closes && void close())
answerRequests(answer)
say({ type: 'opened' })
await work().catch((error: unknown) => fail('the start', error))

async function work(): Promise<void> {
  await peer.ready()
  // A failover can cost the job a time, and a kill a run. The ledger judges the times that have run.
  const lostTime = /did not run for .* the next time came|was interrupted in/
  const onError = (error: unknown, what: string): void => {
    if (!lostTime.test(String(error))) fail(what, error)
  }
  const joined = await join(peer, '/shop', { onError })
  app = joined
  const counter = joined.counter('orders')
  const session = await joined.session()
  const { path } = await session.create('/shop/written-', '', {
    mode: 'ephemeral',
    sequential: true,
    parents: true,
  })
  joined.schedule(
    'job',
    { everyMs: job.everyMs },
    ({ token, plannedAt }) => say({ type: 'ran', token, plannedMs: plannedAt.getTime() }),
    { missed: job.missed },
  )
  loops = [
    repeat('lock', 250, () =>
      joined.lock('stock', ({ token }) => say({ type: 'locked', token, atMs: nowMs() })),
    ),
    repeat('add', 200, async () => {
      say({ type: 'adding' })
      say({ type: 'added', count: await counter.add() })
    }),
    // The session and its ephemeral znode must outlive every change of the members.
    repeat('write', 50, async () => {
      const begunMs = nowMs()
      await session.set(path, 'written')
      say({ type: 'wrote', tookMs: nowMs() - begunMs })
    }),
  ]
  say({ type: 'ready', ensembleId: status().ensembleId })
}

/** All replicas together call about once in `everyMs`, because each of them logs every write on the same machine. */
async function repeat(what: string, everyMs: number, call: () => Promise<void>): Promise<void> {
  while (isCalling) {
    await call().catch((error: unknown) => fail(what, error))
    const count = isClosing ? 0 : status().members.length
    await sleep(everyMs * Math.max(3, count) * (0.5 + Math.random()))
  }
}

/** No other process has the directory, so a shared peer runs in this one. */
function status(): Status {
  const found = peer.status()
  const own = 'place' in found ? found.peer : found
  if (own === undefined) throw new Error('the shared peer does not run')
  return own
}

function fail(what: string, error: unknown): void {
  if (!isClosing) say({ type: 'failed', why: `${what}: ${String(error)}` })
}

async function answer(request: ReplicaRequest): Promise<unknown> {
  switch (request) {
    case 'status':
      return status()
    case 'memory':
      return liveBytes()
    case 'finish':
      isCalling = false
      return Promise.all(loops)
    case 'count':
      return app?.counter('orders').get()
  }
}

async function close(): Promise<void> {
  isCalling = false
  isClosing = true
  await app?.close().catch((error: unknown) => say({ type: 'close-failed', why: String(error) }))
  await peer.close()
  process.exit(0)
}
