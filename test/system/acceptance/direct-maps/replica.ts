/**
 * A replica of run.ts. From its start until its process ends, it reads and writes a few keys of one direct map, and records these
 * calls in a file beside its directory. It also reads random keys of a catalogue, which nobody writes twice.
 */
import type { CallEntry, HistoryOperation } from '@conclave/sim'
import type { ReplicaOptions } from 'conclave'
import { join } from 'conclave/recipes'
import { answerRequests, tell } from '../../../support/processes/ipc.ts'
import { sleep } from '../../../support/processes/waiting.ts'
import { Random } from '../../faults/random.ts'
import { Recorder } from '../../faults/recorder.ts'
import { keys, readOf, writeOf } from '../reads/map-history.ts'

/** `hits` answers with the hits of this process so far, and `share` with the share of the catalogue that it can read. */
export type Request = 'status' | 'hits' | 'fill' | 'browsed' | 'share'

/** The random reads of the catalogue by this process, and how many were hits. */
export interface Browsed {
  readCount: number
  hitCount: number
}

interface Page {
  readonly name: string
  readonly body: string
}

const options = JSON.parse(process.argv[2] ?? '') as ReplicaOptions & { readonly dir: string }
const app = await join(options, '/shop', { onError: () => undefined })
const pages = app.map<Page>('pages', { direct: true })
const catalogue = app.map<string>('catalogue', { direct: true })
const products = Array.from({ length: 1_000 }, (_, at) => `product-${at}`)
const recorder = new Recorder(`${options.dir}-${process.pid}.calls`)
const random = new Random(process.pid)
/** The last needs the longer exchange for large values. */
const bodies = [100, 1_000, 50_000, 200_000].map((length) => 'x'.repeat(length))
const browsed: Browsed = { readCount: 0, hitCount: 0 }
let [writeCount, hitCount] = [0, 0]

async function read(key: string): Promise<void> {
  const begun = recorder.begin(String(process.pid), readOf('get', key))
  const page = await pages.get(key).catch(() => undefined)
  // A miss is always allowed, so it tells the checker nothing.
  if (page === undefined) recorder.end(begun, { outcome: 'not-applied', error: 'MISS' })
  else recorder.end(begun, { outcome: 'ok', result: { value: page.name } })
  hitCount += Number(page !== undefined)
}

async function record(operation: HistoryOperation, call: () => Promise<unknown>): Promise<void> {
  const begun = recorder.begin(String(process.pid), operation)
  try {
    await call()
    recorder.end(begun, { outcome: 'ok', result: null })
  } catch (error) {
    const { code, outcome } = error as { code?: string; outcome?: CallEntry['outcome'] }
    recorder.end(begun, { outcome: outcome === 'not-applied' ? outcome : 'unknown', error: code })
  }
}

function write(key: string): Promise<void> {
  if (random.chance(0.05)) return record(writeOf(key, null), () => pages.delete(key))
  const page = { name: `${process.pid}-${(writeCount += 1)}`, body: random.pick(bodies) }
  return record(writeOf(key, page.name), () => pages.set(key, page))
}

async function browse(): Promise<void> {
  const isHit = await catalogue.has(random.pick(products)).catch(() => false)
  browsed.readCount += 1
  browsed.hitCount += Number(isHit)
}

async function repeat(maxPauseMs: number, call: () => Promise<unknown>): Promise<never> {
  for (;;) {
    await call()
    await sleep(random.integer(1, maxPauseMs))
  }
}

for (const key of keys) void repeat(8, () => read(key))
void repeat(50, () => write(random.pick(keys)))
for (let reader = 0; reader < 4; reader += 1) void repeat(8, browse)

answerRequests(async (request: Request) => {
  switch (request) {
    case 'status':
      return app.peer.status().peer
    case 'hits':
      return hitCount
    case 'browsed':
      return browsed
    case 'fill':
      return Promise.all(products.map((key) => catalogue.set(key, key.repeat(100))))
    case 'share': {
      const values = await Promise.all(products.map((key) => catalogue.get(key)))
      return products.filter((key, at) => values[at] === key.repeat(100)).length / products.length
    }
  }
})
tell('ready')
