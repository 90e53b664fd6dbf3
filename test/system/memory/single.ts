/**
 * A standalone peer for run.ts. `single.mjs map|topic` fills its container, and then makes many writes at once. A second run
 * clears the map first. With `beside` after that, the application fills the container itself, and the burst is smaller.
 * With `small`, a flood of small values uses up their reserve before the burst.
 */
import { randomBytes } from 'node:crypto'
import { join } from 'conclave/recipes'

/** How many writes have succeeded one by one or in the flood, and the distinct outcomes of the bursts. */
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

function write(key: number, value = page): Promise<string> {
  const written =
    kind === 'topic' ? topic.publish(value, patient) : map.set(String(key), value, patient)
  return written.then(
    () => 'ok',
    (error: unknown) => (error as { code: string }).code,
  )
}

function burstOf(length: number, keyCount = length): Promise<string[]> {
  return Promise.all(Array.from({ length }, (_, at) => write(at % keyCount)))
}

/** Writes small values, 1,000 at a time, until 20 rounds have had refusals. Returns how many were stored. */
async function flood(): Promise<number> {
  const value = page.subarray(0, 300)
  let [key, storedCount] = [1e6, 0]
  for (let refusedCount = 0; refusedCount < 20;) {
    const round = []
    for (let at = 0; at < 1_000; at += 1) round.push(write((key += 1), value))
    const okCount = (await Promise.all(round)).filter((one) => one === 'ok').length
    storedCount += okCount
    if (okCount < round.length) refusedCount += 1
  }
  return storedCount
}

let count = 0
let burst: string[]
if (mode === 'beside') {
  Object.assign(globalThis, { ballast: Buffer.alloc(130 * 2 ** 20, 1) })
  burst = await burstOf(125, 20)
} else {
  await map.clear(patient)
  while ((await write(count)) === 'ok') count += 1
  if (mode === 'small') count = await flood()
  burst = await burstOf(600)
}
await app.close()
console.log(JSON.stringify({ count, burst: [...new Set(burst)].sort() } satisfies Outcomes))
