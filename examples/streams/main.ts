/**
 * The demo of `npm start`: three processes add up twelve streams. A setting changes, one process is killed, one stalls,
 * and one is replaced. The exit code is 0 only if all totals are exact, and no stream ever had two owners.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join as joinPath } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { open, type Peer, type Session } from 'conclave'
import { join } from 'conclave'
import { findFreePorts } from './free-ports.ts'
import { Launcher } from './launcher.ts'
import { drawTimeline, overlapping, type Mark } from './timeline.ts'
import { readTotal, streamCount, sumOf, type Settings, type Total } from './totals.ts'

const host = '127.0.0.1'
/** The second worker gets half of the streams. */
const weights = [1, 2, 1]
/** The worker that replaces the first one. */
const newcomer = weights.length + 1
const stallMs = 5_000
/** The demo takes about 40 s. After this time it has failed. */
const timeLimitMs = 150_000

const beganMs = Date.now()
const marks: Mark[] = []
const stop = new AbortController()
const { signal } = stop

function say(line: string, letter = ' '): void {
  const atMs = Date.now()
  if (letter !== ' ') marks.push({ letter, atMs })
  console.log(`${((atMs - beganMs) / 1_000).toFixed(1).padStart(5)} s ${letter} ${line}`)
}

/** Gives each worker a colour, in a terminal. */
function paint(worker: number): string {
  return process.stdout.isTTY ? `\x1b[30;4${worker + 1}m${worker}\x1b[0m` : String(worker)
}

async function until(isOver: () => boolean | Promise<boolean>): Promise<void> {
  while (!(await isOver())) await delay(50, undefined, { signal })
}

function readTotals(session: Session): Promise<Total[]> {
  return Promise.all(Array.from({ length: streamCount }, (_, at) => readTotal(session, at, signal)))
}

/** Resolves when each stream has a commit from after this call. */
async function untilAllGoOn(session: Session): Promise<void> {
  const nowMs = Date.now()
  await until(async () =>
    (await readTotals(session)).every(({ spans }) => (spans.at(-1)?.untilMs ?? 0) > nowMs),
  )
}

/** Resolves when the worker has got a stream after this call. */
async function untilBack(session: Session, worker: number): Promise<void> {
  const nowMs = Date.now()
  await until(async () =>
    (await readTotals(session)).some(({ spans }) => {
      const last = spans.at(-1)
      return last?.worker === worker && last.fromMs > nowMs
    }),
  )
  say(`worker ${worker} has its share`)
  await delay(1_500, undefined, { signal })
}

/** Kills a worker, and stalls another one. */
async function disturb(
  leader: number,
  session: Session,
  workers: Launcher,
  start: (id: number) => void,
): Promise<void> {
  say(`kill -9 of worker ${leader}, whose peer leads the ensemble`, 'K')
  await workers.kill(leader)
  await untilAllGoOn(session)
  say('the others have taken over its streams')
  start(leader)
  say(`worker ${leader} starts again`, 'R')
  await untilBack(session, leader)

  const stalled = (leader % weights.length) + 1
  say(`worker ${stalled} blocks its event loop for ${stallMs / 1_000} s`, 'S')
  workers.stall(stalled, stallMs)
  await untilAllGoOn(session)
  say('the others have taken over its streams')
  await untilBack(session, stalled)
}

/** Replaces the first worker as a deploy does: the new one has another address and an empty disk. */
async function replace(
  peer: Peer,
  session: Session,
  workers: Launcher,
  start: (id: number) => void,
): Promise<void> {
  say(`worker ${newcomer} starts with an empty disk, to replace worker 1`, 'N')
  start(newcomer)
  await untilBack(session, newcomer)
  say('worker 1 closes', 'X')
  await workers.close(1)
  await untilAllGoOn(session)
  say(`the ensemble has changed by itself: ${peer.status().changes[0]?.cause ?? ''}`)
  await delay(1_000, undefined, { signal })
}

/** Prints the result. Returns false if it is wrong. */
function report(totals: readonly Total[]): boolean {
  const spans = totals.map((total) => total.spans)
  console.log(`\n${drawTimeline(spans, marks, { paint }).join('\n')}\n`)
  const wrong = totals.filter(({ count, sum }, stream) => sum !== sumOf(stream, 0, count))
  const sum = totals.reduce((all, total) => all + total.sum, 0).toLocaleString('en')
  const shared = overlapping(spans)
  console.log(
    wrong.length === 0 ? `All totals are exact: ${sum}.` : `${wrong.length} TOTALS ARE WRONG.`,
  )
  if (shared.length > 0) console.log(`TWO OWNERS AT THE SAME TIME: streams ${shared.join(', ')}.`)
  return wrong.length === 0 && shared.length === 0
}

async function main(scratch: string, workers: Launcher): Promise<boolean> {
  // The first port is that of this process. On one machine, a list of addresses takes the place of a DNS name.
  const ports = await findFreePorts(host, newcomer + 1)
  const addresses = ports.map((port) => `${host}:${port}`)
  const discover = addresses.slice(1, newcomer)
  const dirOf = (id: number): string => joinPath(scratch, `peer-${id}`)
  const initial: Settings = { beganMs, commitMs: 200, changedMs: 0 }
  const start = (id: number): void => {
    const weight = weights[id - 1] ?? 1
    const ensemble = { discover, address: addresses[id] ?? '' }
    workers.start({ id, dir: dirOf(id), ensemble, weight, settings: initial })
  }
  for (const at of weights.keys()) start(at + 1)
  say(`${weights.length} workers start, with the weights ${weights.join(', ')}`)

  // This process has a peer, too. It joins the ensemble of the workers as an observer.
  const ensemble = { discover, address: addresses[0], volumes: true, bootstrap: false }
  await using peer = await open({ dir: dirOf(0), ensemble, onWait: say })
  await using app = await join(peer, '/demo', { signal })
  await using session = await peer.session({ signal })
  const settings = await app.value('settings', { initial })
  await untilAllGoOn(session)
  say(`all ${streamCount} streams have an owner`)
  await delay(1_500, undefined, { signal })

  say('the setting changes: commit every 100 ms', 'C')
  await settings.update((now) => ({ ...now, commitMs: 100, changedMs: Date.now() }), { signal })
  await delay(1_500, undefined, { signal })
  const { leader, members } = peer.status()
  const leaderPort = members.find(({ id }) => id === leader)?.port ?? 0
  await disturb(ports.indexOf(leaderPort), session, workers, start)
  await replace(peer, session, workers, start)
  return report(await readTotals(session))
}

const fail = (error: Error): void => stop.abort(error)
// `on`, not `once`: the terminal and npm may both send it, and the second one must not stop the cleanup.
for (const name of ['SIGINT', 'SIGTERM'] as const) process.on(name, () => fail(new Error(name)))
const limit = setTimeout(
  () => fail(new Error(`not finished after ${timeLimitMs / 1_000} s`)),
  timeLimitMs,
)
const workers = new Launcher(say, fail)
const scratch = await mkdtemp(joinPath(tmpdir(), 'conclave-streams-'))
try {
  process.exitCode = (await main(scratch, workers)) ? 0 : 1
} catch (error) {
  const reason: unknown = signal.aborted ? signal.reason : error
  console.log(`FAILED: ${reason instanceof Error ? reason.message : String(reason)}`)
  process.exitCode = 1
} finally {
  clearTimeout(limit)
  await workers.end()
  await rm(scratch, { recursive: true, force: true, maxRetries: 3 })
}
