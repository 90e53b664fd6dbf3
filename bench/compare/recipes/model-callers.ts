/**
 * A service whose lock is the least that Conclave's design needs from Node.js: two replicated writes through the same threads,
 * with the same syncs. It has no sessions, tree, checks or failures, so it is a bound, and no rival.
 */
import { once } from 'node:events'
import { constants, ftruncateSync, openSync, writeSync } from 'node:fs'
import { connect, createServer, type AddressInfo, type Socket } from 'node:net'
import { createInterface } from 'node:readline'
import { parentPort, Worker, workerData, type MessagePort } from 'node:worker_threads'
import { answerRequests } from '../../../test/support/processes/ipc.ts'
import { answerCallers, type CallersRequest, type Calls } from './callers.ts'

/** The leader has no `leaderPort`, and answers with its own. */
interface Start {
  readonly type: 'start'
  readonly logFile: string
  readonly leaderPort: number | undefined
}

export type ModelRequest = CallersRequest | Start

type Write = readonly [pid: number, text: string]
/** Forwarded writes, a proposed page, or the number of pages that the sender has synced. */
type Message = { writes: Write[] } | { page: Write[] } | { syncedCount: number }

const logBytes = 16 * 1024 * 1024
const maxPagesOutstanding = 2
const startThread = (job: Start | string): Worker =>
  new Worker(process.argv[1] ?? '', { workerData: job })

function runLog(peer: MessagePort, path: string): void {
  const file = openSync(path, constants.O_CREAT | constants.O_WRONLY | constants.O_DSYNC)
  ftruncateSync(file, logBytes)
  let writtenBytes = 0
  peer.on('message', (page: string) => {
    writtenBytes += writeSync(file, page, writtenBytes % logBytes)
    peer.postMessage(null)
  })
}

/** A page is committed when this member and one other have synced it. */
class Member {
  readonly #application: MessagePort
  readonly #log: Worker
  readonly #leads: boolean
  readonly #links: Socket[] = []
  readonly #requested: Write[] = []
  readonly #uncommitted: Write[][] = []
  readonly #counts = { own: 0, other: 0, committed: 0 }

  constructor(application: MessagePort, { logFile, leaderPort }: Start) {
    this.#application = application
    this.#leads = leaderPort === undefined
    this.#log = startThread(logFile).on('message', () => {
      this.#send({ syncedCount: (this.#counts.own += 1) })
      this.#commit()
    })
    application.on('message', (json: string) => {
      const message = { writes: JSON.parse(json) as Write[] }
      if (this.#leads) this.#receive(message)
      else this.#send(message)
    })
  }

  link(socket: Socket): void {
    this.#links.push(socket.setNoDelay())
    createInterface(socket)
      .on('line', (line) => this.#receive(JSON.parse(line) as Message))
      .on('error', () => undefined)
  }

  #send(message: Message): void {
    const line = `${JSON.stringify(message)}\n`
    for (const socket of this.#links) socket.write(line)
  }

  #receive(message: Message): void {
    if ('page' in message) {
      this.#uncommitted.push(message.page)
      this.#log.postMessage(JSON.stringify(message.page))
    } else if ('writes' in message) {
      this.#requested.push(...message.writes)
      setImmediate(() => this.#propose())
    } else {
      this.#counts.other = Math.max(this.#counts.other, message.syncedCount)
      this.#commit()
    }
  }

  #propose(): void {
    if (this.#requested.length === 0 || this.#uncommitted.length >= maxPagesOutstanding) return
    const proposal = { page: this.#requested.splice(0) }
    this.#send(proposal)
    this.#receive(proposal)
  }

  #commit(): void {
    const { own, other, committed } = this.#counts
    const pages = this.#uncommitted.splice(0, Math.min(own, other) - committed)
    this.#counts.committed += pages.length
    const answered = pages.flat().filter(([pid]) => pid === process.pid)
    if (answered.length > 0) this.#application.postMessage(answered.length)
    this.#propose()
  }
}

function runPeer(application: MessagePort, start: Start): void {
  const member = new Member(application, start)
  const { leaderPort } = start
  if (leaderPort !== undefined)
    return member.link(connect(leaderPort, '127.0.0.1', () => application.postMessage(leaderPort)))
  const server = createServer((socket) => member.link(socket))
  server.listen(0, '127.0.0.1', () =>
    application.postMessage((server.address() as AddressInfo).port),
  )
}

function callsOn(peer: Worker): Calls {
  const [unsent, unanswered] = [[] as Write[], [] as (() => void)[]]
  peer.on('message', (count: number) => {
    for (const answer of unanswered.splice(0, count)) answer()
  })
  const write = (text: string): Promise<void> => {
    if (unsent.length === 0) setImmediate(() => peer.postMessage(JSON.stringify(unsent.splice(0))))
    unsent.push([process.pid, text])
    return new Promise((resolve) => void unanswered.push(resolve))
  }
  const lock = (name: string): Promise<void> =>
    write(`acquire ${name}`).then(() => write(`release ${name}`))
  return { 'lock-new': lock, 'lock-paced': lock }
}

function runApplication(): void {
  let calls: Calls = {}
  answerRequests(async (request: ModelRequest) => {
    if (request.type !== 'start') return answerCallers(request, calls)
    const peer = startThread(request)
    const [leaderPort] = (await once(peer, 'message')) as [number]
    calls = callsOn(peer)
    return leaderPort
  })
}

if (parentPort === null) runApplication()
else if (typeof workerData === 'string') runLog(parentPort, workerData)
else runPeer(parentPort, workerData as Start)
