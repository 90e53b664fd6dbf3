/**
 * A service in a container of backlog.ts: a replica with a worker, or with `CLIENT` a client that adds the jobs. It sets no option of
 * the queue, and answers requests over HTTP.
 */
import { openSync, readFileSync, writeSync } from 'node:fs'
import { createServer } from 'node:http'
import { json } from 'node:stream/consumers'
import { CoordinationError } from 'conclave'
import { join } from 'conclave/recipes'
import { sleep } from '../../../support/processes/waiting.ts'

export type Request =
  | 'pause'
  | 'resume'
  | 'counts'
  | 'peak'
  /** Begins to add the jobs with these numbers. */
  | { readonly from: number; readonly count: number; readonly jobBytes: number }
  | 'added'

const [jobsPerRound, groupCount] = [500, 1_000]
const { ENSEMBLE = '', SECRET, CLIENT, HTTP_PORT } = process.env
const place = CLIENT === undefined ? { dir: '/data' } : { replica: false as const }
const app = await join({ ensemble: ENSEMBLE, secret: SECRET, ...place }, '/shop', {
  closeOnSignals: true,
})
const mails = app.queue<{ readonly number: number; readonly text: string }>('mails')
let [addedCount, peakMib] = [0, 0]

/** The ids make a repeat safe. */
async function insist(call: () => Promise<unknown>): Promise<void> {
  for (;;) {
    try {
      await call()
      return
    } catch (error) {
      if (!(error instanceof CoordinationError) || error.code === 'LIMIT_EXCEEDED') throw error
      await sleep(500)
    }
  }
}

/** Adds the jobs in bulk and singly, by turns. */
async function add(from: number, count: number, text: string): Promise<void> {
  for (let done = 0; done < count; done += jobsPerRound) {
    const jobs = Array.from({ length: Math.min(jobsPerRound, count - done) }, (_, at) => {
      const number = from + done + at
      return { data: { number, text }, id: `mail-${number}`, group: `g${number % groupCount}` }
    })
    await (done % (2 * jobsPerRound) === 0
      ? insist(() => mails.addAll(jobs))
      : Promise.all(jobs.map(({ data, ...options }) => insist(() => mails.add(data, options)))))
    addedCount += jobs.length
  }
}

async function answer(request: Request): Promise<unknown> {
  if (request === 'added') return addedCount
  if (request === 'peak') return peakMib
  if (typeof request === 'string') return (await mails[request]()) ?? true
  // A refusal ends the process.
  void add(request.from, request.count, 'x'.repeat(request.jobBytes - 20))
  return true
}

if (CLIENT === undefined) {
  // Each run is one synchronous append, so a kill loses none.
  const journal = openSync('/journal/runs', 'a')
  mails.work(({ data }) => void writeSync(journal, Uint32Array.of(data.number)))
}

setInterval(() => {
  const kib = Number(/RssAnon:\s+(\d+)/.exec(readFileSync('/proc/self/status', 'utf8'))?.[1])
  peakMib = Math.max(peakMib, Math.round(kib / 1_024))
}, 100).unref()

createServer((request, response) => {
  json(request)
    .then((body) => answer(body as Request))
    .then(
      (result) => response.end(JSON.stringify(result)),
      (error: unknown) => response.writeHead(500).end(String(error)),
    )
})
  .listen(Number(HTTP_PORT), '127.0.0.1')
  .unref()
