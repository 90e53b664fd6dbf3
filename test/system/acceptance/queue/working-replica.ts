/** A replica that works on a queue, or with `CLIENT` a client that adds the jobs. Neither sets an option of the queue. */
import { randomUUID } from 'node:crypto'
import { CoordinationError } from 'conclave'
import { join } from 'conclave/recipes'
import { answerRequests, tell } from '../../../support/processes/ipc.ts'
import { nowMs, sleep } from '../../../support/processes/waiting.ts'
import type { Notice } from '../harness/replica/calls.ts'
import { Journal } from './journal.ts'

export type Request = 'status' | 'drain' | 'name' | 'progress' | 'counts' | { readonly add: number }

const callerCount = 32
/** One job in so many takes a second, so that some are running at each fault. */
const slowEvery = 250

const report: (notice: Notice) => void = tell
const { ENSEMBLE = '', SECRET, CLIENT, JOURNAL = '' } = process.env
const name = randomUUID().slice(0, 8)
const journal = new Journal(JOURNAL, name)

function reportError(type: 'failure' | 'warning', error: unknown): void {
  const { code, message } = error as NodeJS.ErrnoException
  report({ type, code, message, atMs: nowMs() })
}

process.on('warning', (warning) => reportError('warning', warning))
// With a `drain`, the process exits with 0 after a stop signal.
const app = await join(
  { ensemble: ENSEMBLE, secret: SECRET, ...(CLIENT !== undefined && { replica: false }) },
  '/shop',
  { closeOnSignals: { drain: () => undefined } },
)
const mails = app.queue<{ readonly job: number; readonly text: string }>('mails')
let [lastJob, begunCount] = [0, 0]
let isDraining = false

/** Adds jobs one by one, until `count` calls have succeeded. */
async function add(count: number): Promise<void> {
  let leftCount = count
  const addOne = async (): Promise<boolean> => {
    const job = (lastJob += 1)
    try {
      await mails.add({ job, text: 'x'.repeat(180) })
      journal.note({ type: 'added', job })
      return true
    } catch (error) {
      if (!(error instanceof CoordinationError)) throw error
      if (error.outcome === 'not-applied') journal.note({ type: 'refused', job })
      reportError('failure', error)
      return false
    }
  }
  const caller = async (): Promise<void> => {
    while ((leftCount -= 1) >= 0) while (!(await addOne())) await sleep(500)
  }
  await Promise.all(Array.from({ length: callerCount }, caller))
}

function work(): void {
  app.eachSession('journal', async ({ alive }) => {
    alive.addEventListener('abort', () => {
      if ((alive.reason as CoordinationError).code !== 'SESSION_CLOSED' && !isDraining)
        journal.note({ type: 'expired' })
    })
    await new Promise((resolve) => app.shutdownSignal.addEventListener('abort', resolve))
  })
  mails.work(async ({ data: { job } }) => {
    journal.note({ type: 'began', job })
    begunCount += 1
    await sleep(job % slowEvery === 0 ? 1_000 : job % 5)
    journal.note({ type: 'ended', job })
  })
}

/** The fleet takes a replica for ready once it reports a write. */
async function writeUntilDrained(): Promise<void> {
  const beats = app.map<number>('beats')
  while (!isDraining) {
    const calledMs = nowMs()
    await beats.increment('all').then(
      (count) => report({ type: 'count', count, calledMs, atMs: nowMs() }),
      (error: unknown) => reportError('failure', error),
    )
    await sleep(250)
  }
}

if (CLIENT === undefined) work()
const writing = writeUntilDrained()
answerRequests((request: Request) => {
  if (typeof request === 'object') return add(request.add)
  if (request === 'status') return app.peer.status().peer
  if (request === 'name') return name
  if (request === 'progress') return begunCount
  if (request === 'counts') return mails.counts()
  isDraining = true
  return writing
})
