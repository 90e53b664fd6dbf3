/**
 * A standalone peer for run.ts. `single.mjs map|topic` fills its container, and then makes many writes at once. A second run
 * clears the map first. With `beside` after that, the application fills the container itself, and the burst is smaller.
 */
import { randomBytes } from 'node:crypto'
import { join } from 'conclave/recipes'

/** How many writes have succeeded one by one, and the distinct outcomes of the bursts. */
export interface Outcomes {
  readonly count: number
  readonly burst: readonly string[]
}

const [, , kind, mode] = process.argv
const app = await join({ dir: '/data/peer', ensemble: 'standalone' }, '/shop')
const map = app.map('pages', { maxBytes: 2 ** 30 })
const topic = app.topic('pages', { maxBytes: 2 ** 28 })
const page = randomBytes(100_000)
const patient = { timeoutMs: 60_000 }

function write(key: number): Promise<string> {
  const written =
    kind === 'topic' ? topic.publish(page, patient) : map.set(String(key), page, patient)
  return written.then(
    () => 'ok',
    (error: unknown) => (error as { code: string }).code,
  )
}

function burstOf(length: number, keyCount = length): Promise<string[]> {
  return Promise.all(Array.from({ length }, (_, at) => write(at % keyCount)))
}

let count = 0
let burst: string[]
if (mode === 'beside') {
  Object.assign(globalThis, { ballast: Buffer.alloc(130 * 2 ** 20, 1) })
  burst = await burstOf(125, 20)
} else {
  await map.clear(patient)
  while ((await write(count)) === 'ok') count += 1
  burst = await burstOf(600)
}
await app.close()
console.log(JSON.stringify({ count, burst: [...new Set(burst)].sort() } satisfies Outcomes))
