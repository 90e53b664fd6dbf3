/** Every reading call of `App` that asks the ensemble ends with `TIMEOUT` after its `timeoutMs`, and with `ABORTED` after its signal. */
import type { ReadOptions } from 'conclave'
import { join, type App } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { expect, test } from 'vitest'

const read = 'linearizable'
let jobCount = 0
const job = (app: App) => app.schedule(`j${(jobCount += 1)}`, '0 0 1 1 *', () => undefined)
const reads: Record<string, (app: App, call: ReadOptions) => Promise<unknown>> = {
  'counter.get': (app, call) => app.counter('c').get(call),
  holder: (app, call) => app.holder('l', { ...call, read }),
  leader: (app, call) => app.leader('l', { ...call, read }),
  members: (app, call) => app.members(call),
  'map.get': (app, call) => app.map('m').get('k', { ...call, read }),
  'job.lastRun': (app, call) => job(app).lastRun({ ...call, read }),
  'job.history': (app, call) => job(app).history({ ...call, read }),
  'schedules.get': (app, call) => app.schedules('p').get('k', { ...call, read }),
  'topic.subscribe': (app, call) => app.topic('t').subscribe(call),
}

test.each(Object.entries(reads))('%s says why it has ended without a quorum', async (_, call) => {
  await using group = await ensemble()
  const app = await join(group.peer(1), '/shop', { clock: group.clock, onError: () => undefined })
  group.partition([1])

  await expect(call(app, { timeoutMs: 500 })).rejects.toMatchObject({ code: 'TIMEOUT' })
  const cancelling = new AbortController()
  const cancelled = call(app, { signal: cancelling.signal, timeoutMs: 500 })
  cancelling.abort()
  await expect(cancelled).rejects.toMatchObject({ code: 'ABORTED' })
})
