/**
 * A service with an embedded peer that writes through it. Meanwhile its application may block the event loop,
 * or keep libuv's thread pool busy.
 */
import { pbkdf2 } from 'node:crypto'
import { open, type Peer } from 'conclave'
import { answerRequests } from '../test/support/processes/ipc.ts'
import type { HostRequest } from './processes.ts'
import { Latencies } from './latencies.ts'

const callers = 8

/** How the application disturbs its own process. */
export type Nuisance =
  | { readonly type: 'none' }
  /** Blocks the event loop once, by sleeping or in a busy loop. */
  | { readonly type: 'block'; readonly how: 'asleep' | 'spinning'; readonly ms: number }
  /** Runs this many concurrent `pbkdf2` calls of about 100 ms. */
  | { readonly type: 'hash'; readonly calls: number }

export type ServiceRequest =
  | HostRequest
  | { readonly type: 'status' }
  | {
      readonly type: 'write'
      readonly seconds: number
      readonly sessionTimeoutMs: number
      readonly nuisance: Nuisance
    }
  /** Keeps one core busy. */
  | { readonly type: 'spin'; readonly seconds: number }
  | { readonly type: 'hash'; readonly seconds: number; readonly calls: number }

export interface ServiceStatus {
  readonly role: string
  readonly epoch: number
}

export interface WriteResult {
  readonly writes: number
  readonly longestMs: number
  readonly p50Ms: number
  readonly p99Ms: number
  /** Acknowledged writes whose value is missing. */
  readonly lost: number
  /** Writes that failed because the session had expired. */
  readonly failed: number
}

let peer: Peer | undefined
let id = 0

answerRequests(async (request: ServiceRequest): Promise<unknown> => {
  switch (request.type) {
    case 'open':
      id = request.options.id ?? 0
      peer = await open(request.options)
      await peer.ready({ timeoutMs: 30_000 })
      return 'ready'
    case 'role':
      return hosting().status().role
    case 'status': {
      await hosting().ready({ timeoutMs: 30_000 })
      const { role, epoch } = hosting().status()
      return { role, epoch } satisfies ServiceStatus
    }
    case 'write':
      return write(request)
    case 'spin':
      block({ type: 'block', how: 'spinning', ms: request.seconds * 1_000 })
      return 'spun'
    case 'hash':
      await hash(request.calls, performance.now() + request.seconds * 1_000)
      return 'hashed'
  }
})

function hosting(): Peer {
  if (peer === undefined) throw new Error('ask `open` first')
  return peer
}

async function write({
  seconds,
  sessionTimeoutMs,
  nuisance,
}: ServiceRequest & { readonly type: 'write' }): Promise<WriteResult> {
  const latencies = new Latencies()
  const acknowledged = new Array<number>(callers).fill(-1)
  let longestMs = 0
  let failed = 0
  await prepare()
  let session = await hosting().session({ sessionTimeoutMs })
  const endMs = performance.now() + seconds * 1_000
  const loop = async (caller: number): Promise<void> => {
    for (let count = 0; performance.now() < endMs; count += 1) {
      const begunMs = performance.now()
      const writer = session
      try {
        await writer.set(pathOf(caller), String(count))
      } catch (error) {
        if (!writer.alive.aborted) throw error
        failed += 1
        if (writer === session) session = await hosting().session({ sessionTimeoutMs })
        continue
      }
      acknowledged[caller] = count
      const tookMs = performance.now() - begunMs
      latencies.add(tookMs)
      longestMs = Math.max(longestMs, tookMs)
    }
  }
  const loops = Array.from({ length: callers }, (_, caller) => loop(caller))
  if (nuisance.type === 'hash') loops.push(hash(nuisance.calls, endMs))
  if (nuisance.type === 'block') setTimeout(() => block(nuisance), 1_000)
  await Promise.all(loops)
  const lost = await countLost(acknowledged)
  return { writes: latencies.count, longestMs, ...latencies.percentiles(), lost, failed }
}

const pathOf = (caller: number): string => `/bench/${String(id)}-${String(caller)}`

/** Like `countLost`, with a session of its own: that of the callers may expire at any time. */
async function prepare(): Promise<void> {
  await using session = await hosting().session()
  for (let caller = 0; caller < callers; caller += 1) {
    const path = pathOf(caller)
    if ((await session.exists(path)) === undefined)
      await session.create(path, '', { parents: true })
    await session.set(path, '-1')
  }
}

/** Each znode must hold its last acknowledged number, or a later one. */
async function countLost(acknowledged: readonly number[]): Promise<number> {
  await using session = await hosting().session()
  let lost = 0
  for (const [caller, count] of acknowledged.entries()) {
    const { data } = await session.get(pathOf(caller), { read: 'linearizable' })
    lost += Math.max(0, count - Number(new TextDecoder().decode(data)))
  }
  return lost
}

function block({ how, ms }: Nuisance & { readonly type: 'block' }): void {
  if (how === 'asleep') {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms)
    return
  }
  const endMs = performance.now() + ms
  while (performance.now() < endMs);
}

/** Takes about 100 ms on one core. */
const iterations = 100_000

async function hash(calls: number, endMs: number): Promise<void> {
  const loop = async (): Promise<void> => {
    while (performance.now() < endMs) {
      await new Promise<void>((resolve, reject) => {
        pbkdf2('password', 'salt', iterations, 64, 'sha256', (error) => {
          if (error === null) resolve()
          else reject(error)
        })
      })
    }
  }
  await Promise.all(Array.from({ length: calls }, loop))
}
