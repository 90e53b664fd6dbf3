/** One process of the `large-tree` bench: a service with an embedded peer, which measures its event loop. */
import { subscribe } from 'node:diagnostics_channel'
import { readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { open, type Peer, type Session } from 'conclave'
import { createSyncedFile } from '../packages/cli/src/commands/backups/backup-file.ts'
import { watchTurns, type LongestTurns } from './loop-watch.ts'
import { answerRequests } from '../test/support/processes/ipc.ts'
import { benchDirectory } from './harness.ts'

const childrenPerParent = 1_000
const value = new Uint8Array(100).fill(0x61)
const parentOf = (index: number): string => `/tree/${String(Math.floor(index / childrenPerParent))}`
const pathOf = (index: number): string => `${parentOf(index)}/${String(index % childrenPerParent)}`

export type TreeRequest =
  /** Opens the peer and waits until it is ready. Answers with the duration in ms. */
  | {
      readonly type: 'open'
      readonly options: Parameters<typeof open>[0]
      readonly readyWithinMs: number
    }
  | { readonly type: 'role' }
  /** Creates this many znodes of 100 B. */
  | { readonly type: 'grow'; readonly znodes: number }
  /** Collects garbage. Answers with the resident memory of the process. */
  | { readonly type: 'memory' }
  /** Sets `dirty` znodes. Answers with the duration of their checkpoint and the longest turns meanwhile. */
  | { readonly type: 'checkpoint'; readonly dirty: number; readonly znodes: number }
  /** Sets znodes at this rate until `stop`. */
  | { readonly type: 'load'; readonly perSecond: number; readonly znodes: number }
  | { readonly type: 'stop' }
  /** Takes a backup, and writes it to the disk that has the logs, or only reads it. */
  | { readonly type: 'backup'; readonly isWritten: boolean }
  | { readonly type: 'close' }

export interface MemoryFigures {
  readonly residentBytes: number
  /** The part that is mapped files, mostly LevelDB's tables. 0 if the system does not report it. */
  readonly fileBytes: number
}

export interface BackupFigures {
  readonly seconds: number
  readonly bytes: number
}

export interface CheckpointFigures extends LongestTurns {
  readonly tookMs: number
}

export interface LoadFigures extends LongestTurns {
  readonly writes: number
  /** Writes that failed because too many were waiting: the machine was too slow. */
  readonly refused: number
  readonly seconds: number
  readonly p99Ms: number
  readonly worstMs: number
}

let peer: Peer | undefined
let session: Session | undefined
let stopLoad: (() => Promise<LoadFigures>) | undefined
const checkpoints: number[] = []
let onCheckpoint: () => void = () => undefined
subscribe('conclave:store', (message) => {
  const { type, tookMs } = message as { type: string; tookMs: number }
  if (type !== 'checkpoint') return
  checkpoints.push(tookMs)
  onCheckpoint()
})

answerRequests(async (request: TreeRequest): Promise<unknown> => {
  switch (request.type) {
    case 'open': {
      const begun = performance.now()
      peer = await open(request.options)
      await peer.ready({ timeoutMs: request.readyWithinMs })
      return performance.now() - begun
    }
    case 'role':
      return peer?.status().role
    case 'grow':
      await grow(request.znodes)
      return 'grown'
    case 'memory':
      for (let round = 0; round < 3; round += 1) {
        globalThis.gc?.()
        await new Promise((resolve) => setTimeout(resolve, 100))
      }
      return { residentBytes: process.memoryUsage.rss(), fileBytes: residentFileBytes() }
    case 'checkpoint':
      return await checkpoint(request.dirty, request.znodes)
    case 'load':
      stopLoad = beginLoad(await opened(), request.perSecond, request.znodes)
      return 'begun'
    case 'stop':
      return await stopLoad?.()
    case 'backup':
      return await backUp(request.isWritten)
    case 'close':
      await peer?.close()
      return 'closed'
  }
})

async function backUp(isWritten: boolean): Promise<BackupFigures> {
  if (peer === undefined) throw new Error('ask `open` first')
  const begun = performance.now()
  const path = join(benchDirectory(), `backup-${String(process.pid)}`)
  let bytes = 0
  const counted = async function* (pieces: AsyncIterable<Uint8Array>): AsyncIterable<Uint8Array> {
    for await (const piece of pieces) {
      bytes += piece.length
      if (isWritten) yield piece
    }
  }
  await pipeline(peer.backup(), counted, await createSyncedFile(path))
  rmSync(path)
  return { seconds: (performance.now() - begun) / 1_000, bytes }
}

async function opened(): Promise<Session> {
  session ??= await peer?.session()
  if (session === undefined) throw new Error('ask `open` first')
  return session
}

/** Creates the parents one by one, then the children in transactions of a hundred. */
async function grow(znodes: number): Promise<void> {
  const writer = await opened()
  await writer.create('/tree')
  for (let index = 0; index < znodes; index += childrenPerParent)
    await writer.create(parentOf(index))
  const perTxn = 100
  let next = 0
  const grower = async (): Promise<void> => {
    while (next < znodes) {
      const txn = writer.txn()
      const end = Math.min(next + perTxn, znodes)
      for (; next < end; next += 1) txn.create(pathOf(next), value)
      await txn.commit()
    }
  }
  await Promise.all(Array.from({ length: 16 }, grower))
}

/** Measures from the first write until the checkpoint is durable. */
async function checkpoint(dirty: number, znodes: number): Promise<CheckpointFigures> {
  const writer = await opened()
  const step = Math.floor(znodes / dirty)
  const watch = watchTurns()
  const written = new Promise<void>((resolve) => (onCheckpoint = resolve))
  for (let index = 0; index < dirty; index += 1) {
    await writer.set(pathOf(index * step), value)
  }
  await written
  return { tookMs: checkpoints.at(-1) ?? Number.NaN, ...watch() }
}

function residentFileBytes(): number {
  try {
    const [, kib = '0'] =
      /^RssFile:\s*(\d+) kB$/m.exec(readFileSync('/proc/self/status', 'utf8')) ?? []
    return Number(kib) * 1_024
  } catch {
    return 0
  }
}

function beginLoad(writer: Session, perSecond: number, znodes: number): () => Promise<LoadFigures> {
  const begun = performance.now()
  const tookMs: number[] = []
  const underway = new Set<Promise<unknown>>()
  const watch = watchTurns()
  let sent = 0
  let refused = 0
  const timer = setInterval(() => {
    const due = ((performance.now() - begun) * perSecond) / 1_000
    for (; sent < due; sent += 1) {
      const at = performance.now()
      const write = writer.set(pathOf((sent * 7_919) % znodes), value).then(
        () => void tookMs.push(performance.now() - at),
        () => void (refused += 1),
      )
      underway.add(write)
      void write.then(() => underway.delete(write))
    }
  }, 1)
  return async () => {
    clearInterval(timer)
    await Promise.all(underway)
    const seconds = (performance.now() - begun) / 1_000
    tookMs.sort((one, other) => one - other)
    return {
      writes: tookMs.length,
      refused,
      seconds,
      p99Ms: tookMs[Math.floor(tookMs.length * 0.99)] ?? Number.NaN,
      worstMs: tookMs.at(-1) ?? Number.NaN,
      ...watch(),
    }
  }
}
