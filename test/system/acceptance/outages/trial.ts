/** One trouble under one or two replicas, which all run in this process. run.ts starts it with `TROUBLE COUNT PACE`. */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join as joinPath } from 'node:path'
import { join, type SharedPeer } from 'conclave'
import type { App } from 'conclave/recipes'
import { inspected } from '../../../../packages/conclave/src/peer/monitoring/inspection.ts'
import { sleep, until } from '../../../support/processes/waiting.ts'
import { durationOf, failedOf, repeat, timed, type Ended } from './calls.ts'
import { serveExpress, serveFastify } from './shop.ts'
import { troubles, type Trouble } from './troubles.ts'

const [name = '', countText, pace] = process.argv.slice(2)
const { effect, durationMs, cause, commitMs = 0, start } = troubles[name] as Trouble
const count = Number(countText)
/** What a machine with other work may add to each time. */
const slackMs = pace === 'strict' ? 0 : 3_000
const folder = mkdtempSync(joinPath(tmpdir(), 'conclave-outage-'))
const storage = await start(folder)
const source = { ensemble: storage.url, secret: 'c3'.repeat(32) }
const log: string[] = []
const seconds = (ms: number): string => `${(ms / 1_000).toFixed(1)} s`

function heapBytes(): number {
  gc?.()
  const { heapUsed, arrayBuffers } = process.memoryUsage()
  return heapUsed + arrayBuffers
}

async function joinAs(how: object): Promise<App> {
  const onError = (error: unknown): number => log.push(`onError: ${String(error)}`)
  const app = await join({ ...source, ...how }, '/shop', { onError, closeOnSignals: false })
  await app.map('prices').set('tea', 3, { ttlMs: 3_600_000, timeoutMs: 120_000 })
  return app
}

/** Returns a function that makes the calls which wait, well inside the trouble. Their znodes exist by then. */
async function waitingCalls(app: App) {
  const value = await app.value('rate', { initial: 0, parse: Number })
  const [invoices, orders] = [app.counter('invoices'), app.counter('orders')]
  await Promise.all([
    invoices.add(0),
    orders.add(0),
    value.update(() => 0),
    app.lock('free', () => 0),
  ])
  return async () => {
    await sleep(Math.min(durationMs, 6_000 + slackMs))
    const [add, update, patient, brief, lock] = await Promise.all([
      timed(() => invoices.add(1)),
      timed(() => value.update((rate) => rate + 1)),
      timed(() => orders.add(1, { timeoutMs: Infinity })),
      timed(() => app.map('notes').set('brief', 1, { timeoutMs: 2_000 })),
      timed(() => app.lock('free', () => 'locked')),
    ])
    return { add, update, patient, brief, lock }
  }
}

async function observe() {
  const apps: App[] = []
  const listen = { host: '127.0.0.1' }
  while (apps.length < count)
    apps.push(await joinAs({ listen, dir: joinPath(folder, `${apps.length}`) }))
  const [app, client] = [apps.at(-1) as App, await joinAs({ replica: false })]
  await until(
    'the voters',
    async () =>
      (await inspected(app.peer as SharedPeer).inspect({ about: 'status' })).failuresTolerated ===
      count - 1,
    60_000,
  )
  const visits = [await serveExpress(app), await serveFastify(app)]
  const callAndWait = await waitingCalls(app)
  const held = await app.acquire('billing')
  const lost = new Promise<number>((resolve) =>
    held.signal.addEventListener('abort', () => resolve(performance.now())),
  )
  // Every tenth value is larger than what a brief request carries.
  const write = (number: number) =>
    app.map('ledger').set(`${number}`, randomBytes(number % 10 === 0 ? 100_000 : 3_000))
  const stops = [
    repeat(200, write),
    repeat(200, () => app.map('prices').get('tea')),
    repeat(500, (number) => client.map('jobs').set('last', number)),
    ...visits.map((visit) => repeat<unknown>(250, visit)),
  ]
  await sleep(3_000)
  process.on('warning', ({ code, message }: NodeJS.ErrnoException) =>
    log.push(`${String(code)}: ${message}`),
  )
  const bytesBefore = heapBytes()
  const end = await storage.begin()
  const beganMs = performance.now()
  const waiting = callAndWait()
  await sleep(durationMs)
  const [endingMs, grownBytes] = [performance.now(), heapBytes() - bytesBefore]
  await end()
  const endedMs = performance.now()
  await sleep(6_000 + slackMs + (effect === 'slow' ? commitMs + 10_000 : 0))
  const [writes = [], reads = [], ofClient = [], ...pages] = await Promise.all(
    stops.map((stop) => stop()),
  )
  const lostMs = held.signal.aborted ? await lost : undefined
  const times = { beganMs, endingMs, endedMs, lostMs }
  const keys = new Set(await app.map('ledger').keys())
  return { ...times, ...(await waiting), writes, reads, ofClient, pages, keys, grownBytes }
}

type Seen = Awaited<ReturnType<typeof observe>>

/** Returns the calls that began from `afterMs` into the trouble until its end. */
function during(
  { beganMs, endingMs }: Seen,
  calls: readonly Ended[],
  afterMs = 0,
): readonly Ended[] {
  return calls.filter((one) => one.beganMs >= beganMs + afterMs && one.beganMs < endingMs - 200)
}

function checkEveryTrouble(seen: Seen): void {
  const { writes, reads, keys, beganMs, endedMs, lostMs, grownBytes } = seen
  for (const [number, { error }] of writes.entries()) {
    if (error === undefined) assert(keys.has(`${number}`), `write ${number} is lost`)
    else if (error.outcome !== 'unknown')
      assert(!keys.has(`${number}`), `write ${number} was applied`)
  }
  const successes = writes.filter((one) => one.error === undefined && one.endedMs > endedMs)
  const resumedMs = Math.min(...successes.map((one) => one.endedMs)) - endedMs
  const firstFailureMs = failedOf(reads)[0]?.beganMs
  const inTrouble = during(seen, writes)
  console.log(
    [
      `${failedOf(inTrouble).length} of ${inTrouble.length} writes fail, the slowest takes ${seconds(durationOf(writes))}`,
      firstFailureMs === undefined
        ? 'no read fails'
        : `${failedOf(reads).length} reads fail, from ${seconds(firstFailureMs - beganMs)}`,
      lostMs === undefined
        ? 'the lock is kept'
        : `the lock is lost at ${seconds(lostMs - beganMs)}`,
      `writes resume after ${seconds(resumedMs)}`,
      `the heap grows by ${(grownBytes / 2 ** 20).toFixed(1)} MiB`,
    ].join('; '),
  )
  for (const line of log) console.log(`| ${line}`)
  // A commit that has begun in the trouble still takes its time.
  assert(resumedMs < 3_000 + commitMs + slackMs, 'writes resume late')
  // Commits of up to 2 s are no trouble, so a write outwaits the backlog that they work off.
  const limited = commitMs > 0 && commitMs <= 2_000 ? reads : [...writes, ...reads]
  assert(durationOf(limited) < 4_500 + commitMs + slackMs, 'a call has outlasted the default limit')
  assert(durationOf([seen.brief]) < 2_200 + slackMs, 'a call has outlasted its timeoutMs')
  assert(grownBytes < 64 * 2 ** 20, 'the heap has grown')
  assert.deepEqual([seen.patient.result, seen.lock.result], [1, 'locked'])
  if (count === 2) assert.equal(lostMs, undefined, 'a pair has lost its lock')
  for (const line of log) assert.doesNotMatch(line, /quorum|this replica|disks/)
}

function checkOutage(seen: Seen): void {
  const fromMs = 5_000 + slackMs
  const [writes, pages] = [
    during(seen, seen.writes, fromMs),
    seen.pages.map((one) => during(seen, one, fromMs)),
  ]
  const ofClient = during(seen, seen.ofClient, fromMs + 1_000)
  const slowestMs = [writes, ofClient, ...pages].map((calls) =>
    durationOf(calls, pace === 'strict' ? 1 : 0.5),
  )
  console.log(
    `from ${seconds(fromMs)} on, a write, a client's write, Express and Fastify end within ${slowestMs.join(', ')} ms`,
  )
  const late = [writes, ofClient, ...pages].flat().filter((one) => durationOf([one]) > 100)
  const lateAt = late.map((one) => seconds(one.beganMs - seen.beganMs)).join(', ')
  assert(Math.max(...slowestMs) <= 100, `the calls at ${lateAt} have not failed fast`)
  for (const { error } of [...writes, ...ofClient, seen.brief]) {
    assert.deepEqual([error?.code, error?.outcome], ['TIMEOUT', 'not-applied'])
    assert(error?.message.includes(storage.name), error?.message)
  }
  for (const { error } of failedOf([...seen.writes, ...seen.reads]))
    assert.doesNotMatch(String(error), /quorum/)
  // The lease lasts 8 s at least.
  const isLeased = ({ beganMs }: Ended): boolean => beganMs < seen.beganMs + 7_000 - slackMs
  if (pace === 'strict' && count === 2) assert.deepEqual(failedOf(seen.reads.filter(isLeased)), [])
  for (const { result } of seen.pages.flat()) assert.notEqual(result, 401)
  for (const call of [seen.add, seen.update]) {
    if (durationMs < 36_000) assert.equal(call.result, 1)
    else
      assert(
        call.error?.code === 'TIMEOUT' && Math.abs(durationOf([call]) - 31_000) < 2_000 + slackMs,
        String(call.error),
      )
  }
  const linesOf = (code: string): string[] => log.filter((line) => line.startsWith(code))
  const [starts, ends] = [linesOf('CONCLAVE_BACKUP_FAILED'), linesOf('CONCLAVE_RESUMED')]
  assert.deepEqual(
    [starts.length, ends.length, linesOf('CONCLAVE_PAUSED').length],
    [count, count, 0],
  )
  for (const line of [...starts, ...ends]) assert(line.includes(storage.name), line)
  for (const line of starts) assert.match(line, cause as RegExp)
}

function checkSlowness(seen: Seen): void {
  for (const call of [seen.add, seen.update, seen.patient, seen.lock])
    assert.equal(call.error, undefined)
  console.log(`an addition to a counter takes ${seconds(durationOf([seen.add]))}`)
  assert(seen.add.endedMs < seen.endingMs, 'no write has ended during the trouble')
}

function checkNoEffect(seen: Seen): void {
  const { writes, reads, ofClient, pages, add, update } = seen
  if (pace === 'busy') return
  assert.deepEqual(failedOf([...writes, ...reads, ...ofClient, add, update]), [])
  assert.deepEqual(new Set(pages.flat().map(({ result }) => result)), new Set([200]))
}

try {
  const seen = await observe()
  checkEveryTrouble(seen)
  ;({ outage: checkOutage, slow: checkSlowness, none: checkNoEffect })[effect](seen)
} catch (error) {
  console.error(error)
  process.exitCode = 1
}
await storage.close()
rmSync(folder, { recursive: true, force: true, maxRetries: 3 })
process.exit()
