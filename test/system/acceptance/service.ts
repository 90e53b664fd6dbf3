/**
 * An ordinary Node service that embeds a peer and writes znodes all the time. It uses only the
 * public API. Its parent process controls it over IPC, and receives every acknowledged write.
 */
import { CoordinationError, open, type OpenOptions, type Peer, type Session } from 'conclave'
import { answerRequests, tell } from '../../support/processes/ipc.ts'
import { nowMs, sleep } from '../../support/processes/waiting.ts'
import { liveBytes } from './live-bytes.ts'

/** A change of the members. */
type MemberChange = Parameters<Peer['reconfigure']>[0]

/** The requests of the parent process. */
export type Request =
  | { readonly type: 'status' }
  | {
      readonly type: 'write'
      readonly outstanding: number
      readonly parent: string
      readonly znodes: number
      /** The pause of each writer after an answer. */
      readonly pauseMs: number
    }
  | { readonly type: 'read' }
  | { readonly type: 'stop-writing' }
  | { readonly type: 'list'; readonly parent: string }
  | { readonly type: 'memory' }
  | { readonly type: 'session' }
  | { readonly type: 'own'; readonly path: string }
  | { readonly type: 'reconfigure'; readonly change: MemberChange }
  | { readonly type: 'close' }

/** The session in which the service writes. */
export interface SessionOfService {
  readonly id: string | undefined
  readonly state: string | undefined
}

/** The events that the service reports without a request. */
export type Notice =
  | { readonly type: 'opened'; readonly damaged: string | undefined }
  | { readonly type: 'ready' }
  | {
      readonly type: 'acknowledged'
      readonly id: string
      readonly epoch: number
      readonly atMs: number
      readonly tookMs: number
    }
  | {
      readonly type: 'refused'
      readonly id: string
      readonly code: string
      readonly outcome: string
    }
  | { readonly type: 'failed'; readonly message: string }

const options = JSON.parse(process.argv[2] ?? '{}') as OpenOptions
let session: Session | undefined
let writing = false
/** Never begins again, so that each write of a process has another id. */
let next = 0
let writers: Promise<unknown> = Promise.resolve()
let reader: Promise<unknown> = Promise.resolve()

const say = (notice: Notice): void => tell(notice)

const peer: Peer = await open(options)
peer.on('failed', (error) => {
  say({ type: 'failed', message: JSON.stringify(error) })
})
answerRequests(answer)
say({ type: 'opened', damaged: peer.status().damaged })
await peer.ready()
say({ type: 'ready' })

async function answer(request: Request): Promise<unknown> {
  switch (request.type) {
    case 'status':
      return peer.status()
    case 'write':
      await beginWriting(peer, request)
      return 'writes'
    case 'read':
      session ??= await peer.session()
      reader = readAgainAndAgain(session)
      return 'reads'
    case 'stop-writing':
      writing = false
      await Promise.all([writers, reader])
      return 'stopped'
    case 'list':
      return await list(peer, request.parent)
    case 'memory': {
      const { mainBytes, workerBytes } = await liveBytes()
      return mainBytes + workerBytes
    }
    case 'session':
      return { id: session?.id, state: session?.state } satisfies SessionOfService
    case 'own':
      session ??= await peer.session()
      return await own(session, request.path)
    case 'reconfigure':
      return await reconfigure(peer, request.change)
    case 'close':
      writing = false
      await Promise.all([writers, reader])
      await peer.close()
      setImmediate(() => process.exit(0))
      return 'closed'
  }
}

/**
 * Waits until it can create this ephemeral znode, and keeps it until the process ends. Returns its czxid.
 */
async function own(owner: Session, path: string): Promise<number> {
  const watch = owner.watch(path)
  for (;;) {
    try {
      const { stat } = await owner.create(path, '', { mode: 'ephemeral' })
      await watch.return()
      return stat.czxid
    } catch (error) {
      orThere(error)
      await watch.next()
    }
  }
}

/** Returns `null` after success, or the code of a retryable error. */
async function reconfigure(host: Peer, change: MemberChange): Promise<string | null> {
  try {
    await host.reconfigure(change)
    return null
  } catch (error) {
    if (error instanceof CoordinationError && error.retryable) return error.code
    throw error
  }
}

async function beginWriting(
  host: Peer,
  { outstanding, parent, znodes, pauseMs }: Extract<Request, { type: 'write' }>,
): Promise<void> {
  session ??= await host.session()
  const writer = session
  await writer.create(parent).catch(orThere)
  await Promise.all(
    Array.from({ length: znodes }, (_, index) =>
      writer.create(`${parent}/${index}`).catch(orThere),
    ),
  )
  writing = true
  const loop = async (): Promise<void> => {
    while (writing) {
      const number = next++
      const id = `${process.pid}.${number}`
      const sentMs = nowMs()
      try {
        // Either creates a new sequential znode each time, or sets one of a fixed set.
        const { stat } =
          znodes === 0
            ? await writer.create(`${parent}/w-`, id, { sequential: true })
            : { stat: await writer.set(`${parent}/${number % znodes}`, id) }
        const epoch = Math.floor((znodes === 0 ? stat.czxid : stat.mzxid) / 2 ** 32)
        const atMs = nowMs()
        say({ type: 'acknowledged', id, epoch, atMs, tookMs: atMs - sentMs })
        if (pauseMs > 0) await sleep(pauseMs)
      } catch (error) {
        sayRefused(id, error)
        return
      }
    }
  }
  writers = Promise.all(Array.from({ length: outstanding }, loop))
}

/** Reads with a quorum's confirmation, one call after the other, while the service writes. */
async function readAgainAndAgain(by: Session): Promise<void> {
  try {
    while (writing) await by.exists('/written', { read: 'linearizable' })
  } catch (error) {
    sayRefused('read', error)
  }
}

function sayRefused(id: string, error: unknown): void {
  if (!(error instanceof CoordinationError)) throw error
  say({ type: 'refused', id, code: error.code, outcome: error.outcome })
}

/** Ignores that another service has already created the znode. */
function orThere(error: unknown): void {
  if (!(error instanceof CoordinationError && error.code === 'NODE_EXISTS')) throw error
}

/** Returns the ids of all znodes below `parent`, from this peer's own state. */
async function list(host: Peer, parent: string): Promise<readonly string[]> {
  const reader = session ?? (await host.session())
  session = reader
  const names = await reader.children(parent)
  const ids: string[] = []
  while (ids.length < names.length) {
    const some = names.slice(ids.length, ids.length + 1_000)
    const read = await Promise.all(some.map((name) => reader.get(`${parent}/${name}`)))
    ids.push(...read.map(({ data }) => new TextDecoder().decode(data)))
  }
  return ids
}
