/**
 * The service in the container of full.ts. Beside logins and locks, it adds jobs of `argv[2]` bytes until they are refused,
 * and keeps trying for a while. Then it works them off, and prints its `Outcome`.
 */
import { randomBytes, randomUUID } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { CoordinationError } from 'conclave'
import { join } from 'conclave/recipes'
import { expressSessionStore } from 'conclave/stores'
import { nowMs, sleep, until } from '../../../support/processes/waiting.ts'

export interface Outcome {
  readonly addedCount: number
  readonly doneCount: number
  /** The message of the first refusal. */
  readonly refusal: string
  /** The calls that have succeeded while the queue was full. */
  readonly whileFull: Readonly<Record<'login' | 'lock', number>>
  readonly failures: readonly string[]
  readonly longestMs: number
  readonly peakMib: number
}

const fullMs = 15_000
const callerCount = 32
const { ENSEMBLE = '', SECRET } = process.env
const app = await join({ dir: '/data', ensemble: ENSEMBLE, secret: SECRET }, '/shop')
const mails = app.queue<Uint8Array>('mails')

/** Stands in for the base class of express-session, which the project does not have. */
class Store {
  createSession(): void {}
  regenerate(): void {}
}
const sessions = expressSessionStore({ Store }, app, 'sessions') as unknown as {
  set(id: string, session: object): Promise<void>
  get(id: string): Promise<{ readonly user: string } | null | undefined>
}

const whileFull = { login: 0, lock: 0 }
const failures: string[] = []
let [addedCount, doneCount, longestMs, peakMib] = [0, 0, 0, 0]
let refusal: { readonly message: string; readonly atMs: number } | undefined
let phase: 'filling' | 'working' | 'over' = 'filling'

async function logIn(): Promise<void> {
  const user = randomUUID()
  await sessions.set(user, { cookie: { maxAge: 3_600_000 }, user, cart: 'x'.repeat(500) })
  if ((await sessions.get(user))?.user !== user) throw new Error('the session is missing')
}

async function repeat(kind: keyof typeof whileFull, call: () => Promise<unknown>): Promise<void> {
  while (phase !== 'over') {
    const calledMs = nowMs()
    try {
      await call()
      if (refusal !== undefined && phase === 'filling') whileFull[kind] += 1
    } catch (error) {
      failures.push(`${kind}: ${String(error)}`)
    }
    longestMs = Math.max(longestMs, Math.round(nowMs() - calledMs))
    await sleep(20)
  }
}

async function fill(): Promise<void> {
  while (refusal === undefined || nowMs() < refusal.atMs + fullMs) {
    try {
      await mails.add(randomBytes(Number(process.argv[2])))
      addedCount += 1
    } catch (error) {
      if (!(error instanceof CoordinationError && error.outcome === 'not-applied')) throw error
      if (error.code === 'LIMIT_EXCEEDED') refusal ??= { message: error.message, atMs: nowMs() }
      await sleep(100)
    }
  }
}

setInterval(() => {
  const kib = Number(/RssAnon:\s+(\d+)/.exec(readFileSync('/proc/self/status', 'utf8'))?.[1])
  peakMib = Math.max(peakMib, Math.round(kib / 1_024))
}, 100).unref()

const serving = Promise.all([
  repeat('login', logIn),
  repeat('lock', () => app.lock(`invoice/${randomUUID()}`, () => undefined)),
  // A lock that is held for more than a second gets a znode, which needs room.
  repeat('lock', () => app.lock(`report/${randomUUID()}`, () => sleep(1_200))),
])
await Promise.all(Array.from({ length: callerCount }, fill))
phase = 'working'
const worker = mails.work(() => void (doneCount += 1))
await until('the jobs have run', () => doneCount >= addedCount, 180_000)
await worker.stop()
await mails.add(randomBytes(Number(process.argv[2])))
phase = 'over'
await serving
await app.close()
const outcome = { addedCount, doneCount, whileFull, failures, longestMs, peakMib }
console.log(JSON.stringify({ ...outcome, refusal: refusal?.message ?? '' } satisfies Outcome))
