/**
 * A replica with the options of the README, or with `CLIENT` a client. Under one lock it reads a number, sometimes works for over a second,
 * and writes the next number, whatever its signal says. It holds a second lock for moments only.
 */
import { join } from 'conclave/recipes'
import { answerRequests, tell } from '../../../support/processes/ipc.ts'
import { nowMs, sleep } from '../../../support/processes/waiting.ts'
import type { Notice, Ownership } from '../registry/replica.ts'

interface Owned {
  readonly token: bigint
  readonly signal: AbortSignal
}

const report: (notice: Notice) => void = tell
const { ENSEMBLE = '', SECRET, CLIENT } = process.env

function reportError(type: 'failure' | 'warning', error: unknown): void {
  const { code, message } = error as NodeJS.ErrnoException
  report({ type, code, message, atMs: nowMs() })
}

/** Works for this time, and reports that it is the owner. The clock is read first, so a stall cannot make a report late. */
async function work(type: Ownership, { token, signal }: Owned, ms: number): Promise<void> {
  for (let atMs = nowMs(), untilMs = atMs + ms; ; atMs = nowMs()) {
    if (!signal.aborted) report({ type, token, atMs })
    if (atMs >= untilMs) return
    await sleep(Math.min(50, ms))
  }
}

process.on('warning', (warning) => reportError('warning', warning))
const app = await join(
  {
    ...{ dir: '.conclave', ensemble: ENSEMBLE, secret: SECRET },
    ...(CLIENT !== undefined && { replica: false }),
  },
  '/shop',
  { closeOnSignals: { graceMs: 0, drain: () => undefined } },
)
const numbers = app.map<number>('numbers')

async function raise(held: Owned): Promise<void> {
  await work('long-lock', held, 0)
  const calledMs = nowMs()
  const count = ((await numbers.get('last')) ?? 0) + 1
  await work('long-lock', held, Math.random() < 0.1 ? 1_500 : Math.random() * 100)
  await numbers.set('last', count)
  report({ type: 'count', count, calledMs, atMs: nowMs() })
  await work('long-lock', held, 0)
}

let isDraining = false

async function repeat(name: string, fn: (held: Owned) => Promise<void>): Promise<void> {
  while (!isDraining) {
    await app.lock(name, fn).catch((error: unknown) => reportError('failure', error))
    await sleep(Math.random() * 100)
  }
}

const calling = Promise.all([
  repeat('numbers', raise),
  repeat('brief', (held) => work('lock', held, Math.random() * 200)),
])
answerRequests(async (request: 'status' | 'drain') => {
  if (request === 'status') return app.peer.status().peer
  isDraining = true
  return calling
})
