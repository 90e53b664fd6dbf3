/** Takes from as many addresses as there are takes, with one heavy key among them. It runs in a replica. */
import { setImmediate } from 'node:timers/promises'
import type { App } from 'conclave/recipes'

export interface Scanned {
  readonly refusedCount: number
  readonly heavyCount: number
  readonly heavyAllowedCount: number
  /** Of all processes. */
  readonly writeCount: number
  /** The most after a collection. */
  readonly heapMib: number
  readonly seconds: number
}

export async function scan(app: App, limit: number, count: number): Promise<Scanned> {
  const limiter = app.limiter(`scan-${limit}`, { limit, perMs: 3_600_000, exact: false })
  await limiter.ready()
  const session = await app.session()
  const [beganMs, firstZxid] = [performance.now(), await session.sync()]
  const sums = { refusedCount: 0, heavyCount: 0, heavyAllowedCount: 0, heapMib: 0 }
  for (let at = 1; at <= count; at += 1) {
    const address = `10.${at >> 16}.${(at >> 8) & 255}.${at & 255}`
    if (!(await limiter.take(address)).isAllowed) sums.refusedCount += 1
    if (at % 1_000 !== 0) continue
    sums.heavyCount += 1
    if ((await limiter.take('203.0.113.7')).isAllowed) sums.heavyAllowedCount += 1
    await setImmediate()
    if (at % (count / 10) !== 0) continue
    globalThis.gc?.()
    sums.heapMib = Math.max(sums.heapMib, Math.round(process.memoryUsage().heapUsed / 2 ** 20))
  }
  const seconds = Math.round((performance.now() - beganMs) / 1_000)
  return { ...sums, writeCount: (await session.sync()) - firstZxid, seconds }
}
