/** A standalone peer for run.ts. It fills its container, overwrites many values at once, and closes. A second run clears the map first. */
import { randomBytes } from 'node:crypto'
import { join } from 'conclave/recipes'

const app = await join({ dir: '/data/peer', ensemble: 'standalone' }, '/shop')
const map = app.map('pages', { maxBytes: 2 ** 30 })
const page = randomBytes(100_000)
const patient = { timeoutMs: 60_000 }
const write = (key: number): Promise<string> =>
  map.set(String(key), page, patient).then(
    () => 'ok',
    (error: unknown) => (error as { code: string }).code,
  )

await map.clear(patient)
let keyCount = 0
while ((await write(keyCount)) === 'ok') keyCount += 1
const burst = await Promise.all(Array.from({ length: 600 }, (_, key) => write(key)))
await app.close()
console.log(JSON.stringify({ keyCount, burst: [...new Set(burst)] }))
