/** How fast another process takes over: the times that docs/recipes/README.md promises. */
import { join, type App } from 'conclave/recipes'
import { ensemble } from 'conclave/testing'
import { describe, expect, test } from 'vitest'

/** Resolves when the signal aborts. */
function aborted(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    signal.addEventListener('abort', () => resolve(), { once: true })
  })
}

/** Each recipe that gives something to one process at a time. `own` is called by each owner. */
const recipes: Readonly<
  Record<string, (app: App, own: (signal: AbortSignal) => Promise<void>) => void>
> = {
  lock: (app, own) => void app.lock('a', ({ signal }) => own(signal)).catch(() => undefined),
  once: (app, own) => {
    const run = async (signal: AbortSignal): Promise<void> => {
      await own(signal)
      // A function that returns has finished, and would never run again.
      signal.throwIfAborted()
    }
    void app.once('a', ({ signal }) => run(signal)).catch(() => undefined)
  },
  lead: (app, own) => void app.lead('a', ({ signal }) => own(signal)),
  partitions: (app, own) => void app.partitions('a', { count: 1 }, ({ signal }) => own(signal)),
}

describe.each(Object.entries(recipes))('%s', (_, begin) => {
  test.each([
    ['after a clean close', 0, 300],
    ['when the session expires after a crash', 8_000, 12_500],
    ['when the process runs again after a crash', 500, 2_000],
  ])('another process takes over %s', async (how, fromMs, upToMs) => {
    await using group = await ensemble()
    const { clock } = group
    const owners: number[] = []
    const start = async (id: number): Promise<App> => {
      const app = await join(group.peer(id), '/shop', { clock })
      begin(app, async (signal) => {
        owners.push(id)
        await aborted(signal)
      })
      return app
    }
    const first = await start(1)
    await group.until(() => owners.length === 1)
    await start(2)
    await group.advance(1_000)

    const beganMs = group.nowMs
    const closed = how.includes('close') ? first.close() : undefined
    if (closed === undefined) group.crash(1)
    if (how.includes('again')) {
      await group.advance(500)
      await group.restart(1)
    }
    await group.until(() => owners.includes(2))
    const tookMs = group.nowMs - beganMs
    await closed
    expect(tookMs).toBeGreaterThanOrEqual(fromMs)
    expect(tookMs).toBeLessThanOrEqual(upToMs)
  })
})
