/**
 * A replica of mixed-batches.real.test.ts, of this version or of the last release. It counts with a map, a counter and a
 * limiter, and prints each result with the times of its call, and each change of its role.
 */
import { join, type ClientOptions } from 'conclave/recipes'

const app = await join(JSON.parse(process.argv[2] ?? '') as ClientOptions, '/shop')
const [limit, patient] = [1e9, { timeoutMs: 60_000 }]
const limiter = app.limiter('l', { limit, perMs: 3_600_000 })
const counts = {
  map: () => app.map('m').increment('k', 1, patient),
  counter: () => app.counter('c').add(1, patient),
  limiter: async () => limit - (await limiter.take('k', patient)).remaining,
}
/** All processes of a machine share this clock. */
const nowUs = (): bigint => process.hrtime.bigint() / 1_000n

async function count(kind: keyof typeof counts): Promise<never> {
  for (;;) {
    const calledUs = nowUs()
    console.log(`${kind} ${await counts[kind]()} ${calledUs} ${nowUs()};`)
  }
}

let role = ''
setInterval(() => {
  const current = app.peer?.status().peer?.role ?? ''
  if (current !== role) console.log(`role ${(role = current)}`)
}, 50)
for (const kind of ['map', 'counter', 'limiter'] as const)
  void Promise.all([count(kind), count(kind)])
