/** One process of the benches `ensemble` and `replicas`: a service with an embedded peer, and callers in the same process. */
import { open, type Peer, type Session } from 'conclave'
import { runLoad, type LoadResult } from './load.ts'
import { answerRequests } from '../test/support/processes/ipc.ts'
import type { HostRequest } from './processes.ts'
import { watchTurns, type LongestTurns } from './loop-watch.ts'

const znodes = 1_000
const value = new Uint8Array(100).fill(0x61)
const path = (index: number): string => `/bench/${String(index % znodes).padStart(4, '0')}`

export type PeerRequest =
  | HostRequest
  | { readonly type: 'prepare' }
  | { readonly type: 'writes'; readonly callers: number; readonly seconds: number }
  | { readonly type: 'reads'; readonly callers: number; readonly seconds: number }
  | { readonly type: 'peeks'; readonly seconds: number }
  /** Writes at a steady rate and measures the turns of the application's event loop. */
  | { readonly type: 'steady-writes'; readonly perSecond: number; readonly seconds: number }
  | { readonly type: 'cpu' }
  | { readonly type: 'resident-bytes' }

export type SteadyResult = LongestTurns & { readonly operations: number; readonly seconds: number }

let peer: Peer | undefined
let session: Session | undefined

answerRequests(async (request: PeerRequest): Promise<unknown> => {
  switch (request.type) {
    case 'open':
      peer = await open(request.options)
      await peer.ready({ timeoutMs: 60_000 })
      return 'ready'
    case 'role':
      return peer?.status().role
    case 'prepare': {
      session = await peer?.session()
      if (session === undefined) throw new Error('ask `open` first')
      const opened = session
      await opened.create('/bench')
      await Promise.all(
        Array.from({ length: znodes }, (_, index) => opened.create(path(index), value)),
      )
      return 'prepared'
    }
    case 'writes':
      return await writes(request.callers, request.seconds)
    case 'reads':
      return await reads(request.callers, request.seconds)
    case 'peeks':
      return await peeks(request.seconds)
    case 'steady-writes':
      return await steadyWrites(request.perSecond, request.seconds)
    case 'cpu': {
      const { user, system } = process.cpuUsage()
      return user + system
    }
    case 'resident-bytes':
      return process.memoryUsage.rss()
  }
})

function prepared(): Session {
  if (session === undefined) throw new Error('ask `prepare` first')
  return session
}

async function writes(callers: number, seconds: number): Promise<LoadResult> {
  const writer = prepared()
  let next = 0
  return runLoad(callers, seconds, () => writer.set(path(next++), value))
}

/** Each caller awaits one local read after the other, as in an application. */
async function reads(callers: number, seconds: number): Promise<LoadResult> {
  const reader = prepared()
  const readsPerTurn = 10_000 / callers
  return inTurns(seconds, async (turn) => {
    const loop = async (caller: number): Promise<void> => {
      for (let count = 0; count < readsPerTurn; count += 1) {
        await reader.get(path(turn + caller * 31 + count))
      }
    }
    await Promise.all(Array.from({ length: callers }, (_, caller) => loop(caller)))
    return callers * Math.ceil(readsPerTurn)
  })
}

async function peeks(seconds: number): Promise<LoadResult> {
  const reader = prepared()
  const peeksPerTurn = 10_000
  return inTurns(seconds, (turn) => {
    for (let count = 0; count < peeksPerTurn; count += 1) reader.peek(path(turn + count))
    return Promise.resolve(peeksPerTurn)
  })
}

/** Repeats a batch of operations with a turn of the event loop in between, which an inline peer needs. */
async function inTurns(
  seconds: number,
  operate: (turn: number) => Promise<number>,
): Promise<LoadResult> {
  const begunMs = performance.now()
  const endMs = begunMs + seconds * 1_000
  let operations = 0
  for (let turn = 0; performance.now() < endMs; turn += 1) {
    operations += await operate(turn)
    await new Promise((resolve) => setImmediate(resolve))
  }
  const spent = (performance.now() - begunMs) / 1_000
  return { operations, seconds: spent, p50Ms: Number.NaN, p99Ms: Number.NaN }
}

async function steadyWrites(perSecond: number, seconds: number): Promise<SteadyResult> {
  const writer = prepared()
  const begunMs = performance.now()
  const stop = watchTurns()
  const pending = new Set<Promise<unknown>>()
  let operations = 0
  for (;;) {
    const elapsedMs = performance.now() - begunMs
    if (elapsedMs >= seconds * 1_000) break
    // After a delay, catch up slowly: one large batch would be a long turn caused by the bench itself.
    const due = Math.min(operations + 100, (elapsedMs / 1_000) * perSecond)
    for (; operations < due; operations += 1) {
      const write = writer.set(path(operations), value).finally(() => pending.delete(write))
      pending.add(write)
    }
    await new Promise((resolve) => setImmediate(resolve))
  }
  await Promise.all(pending)
  return { ...stop(), operations, seconds: (performance.now() - begunMs) / 1_000 }
}
