/**
 * A process that PM2 runs: shares the peer of its machine, and writes and reads without a call that may fail. Each writer
 * has a znode of its own and names the version that it expects. So a write that is lost or applied twice fails the next.
 */
import { appendFileSync } from 'node:fs'
import { setTimeout } from 'node:timers/promises'
import { share, type CoordinationError, type Session } from 'conclave'
import { nowMs } from '../../support/processes/waiting.ts'

type Fact =
  | { readonly type: 'ready' | 'ended' }
  /** This process has the peer from now on. */
  | { readonly type: 'hosts' }
  | { readonly type: 'failed'; readonly what: string; readonly outcome: string | undefined }
  /** The longest call of the last second. */
  | { readonly type: 'calls'; readonly count: number; readonly longestMs: number }

/** A line of the common report. Times are those of `nowMs`, which all processes share. */
export type Line = Fact & { readonly pid: number; readonly atMs: number }

const { PM2_DIR: dir = '', PM2_REPORT: report = '', PM2_PAUSE_MS: pauseMs = '5' } = process.env
const writerCount = 4

function tell(fact: Fact): void {
  appendFileSync(report, `${JSON.stringify({ pid: process.pid, atMs: nowMs(), ...fact })}\n`)
}

let isOver = false
let [count, longestMs] = [0, 0]

async function timed<T>(what: string, act: () => Promise<T>): Promise<T | undefined> {
  const begunMs = nowMs()
  try {
    return await act()
  } catch (error) {
    const { outcome } = error as CoordinationError
    tell({ type: 'failed', what: `${what}: ${String(error)}`, outcome })
    return undefined
  } finally {
    count += 1
    longestMs = Math.max(longestMs, nowMs() - begunMs)
  }
}

async function write(session: Session, path: string): Promise<void> {
  await session.create(path)
  for (let version = 0; !isOver; version += 1) {
    const stat = await timed('set', () => session.set(path, String(version), { version }))
    if (stat !== undefined && stat.version !== version + 1) {
      tell({ type: 'failed', what: `set: version ${stat.version}`, outcome: undefined })
    }
    // After a failure, its own version is unknown.
    if (stat === undefined) version = ((await session.exists(path))?.version ?? 0) - 1
    await setTimeout(Number(pauseMs))
  }
}

async function read(session: Session, path: string): Promise<void> {
  while (!isOver) {
    await timed('exists', () => session.exists(path))
    await setTimeout(Number(pauseMs))
  }
}

const peer = await share({ id: 1, dir, ensemble: 'standalone' })
const session = await peer.session()
const own = `/${process.pid}`
await session.create(own)
const working = Array.from({ length: writerCount }, (_, number) => {
  return write(session, `${own}/${number}`)
})
working.push(read(session, own))

let wasHost = false
const looking = setInterval(() => {
  const isHost = peer.status().place === 'here'
  if (isHost && !wasHost) tell({ type: 'hosts' })
  wasHost = isHost
}, 20)
const reporting = setInterval(() => {
  tell({ type: 'calls', count, longestMs })
  count = longestMs = 0
}, 1_000)

process.once('SIGINT', () => {
  isOver = true
  void Promise.all(working)
    .then(() => peer.close())
    .then(() => {
      clearInterval(looking)
      clearInterval(reporting)
      tell({ type: 'calls', count, longestMs })
      tell({ type: 'ended' })
      process.exit()
    })
})
tell({ type: 'ready' })
process.send?.('ready')
