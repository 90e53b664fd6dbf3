/**
 * A replica with only the options of the README, for kills.ts and moves.ts. It takes numbers from a counter, stores a random value under
 * each, and reads the counter. Its only lock is a new one, because a lock outlasts its owner.
 */
import { randomUUID } from 'node:crypto'
import { join } from 'conclave/recipes'
import { answerRequests, tell } from '../../../support/processes/ipc.ts'
import { nowMs, sleep } from '../../../support/processes/waiting.ts'
import type { Notice } from '../registry/replica.ts'

/** `entries` returns all stored values, by their numbers. */
export type Request = 'status' | 'drain' | 'entries'

const report: (notice: Notice) => void = tell
const { ENSEMBLE = '', SECRET } = process.env

function reportError(type: 'failure' | 'warning', error: unknown): void {
  const { code, message } = error as NodeJS.ErrnoException
  report({ type, code, message, atMs: nowMs() })
}

process.on('warning', (warning) => reportError('warning', warning))
report({ type: 'joining', atMs: nowMs() })
const app = await join({ dir: '.conclave', ensemble: ENSEMBLE, secret: SECRET }, '/shop', {
  closeOnSignals: true,
})
const [counter, orders] = [app.counter('orders'), app.map<string>('orders')]

async function order(): Promise<void> {
  const [calledMs, value] = [nowMs(), randomUUID()]
  const count = await counter.add(1)
  report({ type: 'count', count, calledMs, atMs: nowMs() })
  await orders.set(String(count), value)
  report({ type: 'result', kind: 'invoice', key: count, value, atMs: nowMs() })
}

async function look(): Promise<void> {
  report({ type: 'seen', count: await counter.get(), atMs: nowMs() })
}

let isDraining = false

async function repeat(call: () => Promise<void>): Promise<void> {
  while (!isDraining) {
    await call().catch((error: unknown) => reportError('failure', error))
    await sleep(Math.random() * 20)
  }
}

const calling = Promise.all([order, order, look].map(repeat))
void app.lock(randomUUID(), ({ token }) => report({ type: 'lock', token, atMs: nowMs() }))
answerRequests(async (request: Request) => {
  if (request === 'status') return app.peer.status().peer
  if (request === 'drain') {
    isDraining = true
    return calling
  }
  const entries = new Map<string, string>()
  for await (const [key, value] of orders.entries({ timeoutMs: 50_000 })) entries.set(key, value)
  return entries
})
