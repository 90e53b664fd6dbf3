/** What a test has closed does not stay in memory. */
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { join } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { expect, test } from 'vitest'

async function runService(): Promise<WeakRef<object>> {
  await using group = await ensemble({ peers: 1 })
  const service = { errors: [] as unknown[], jobs: [] as unknown[] }
  const onError = (error: unknown): number => service.errors.push(error)
  await using app = await join(group.peer(1), '/shop', { clock: group.clock, onError })
  service.jobs.push(app.schedule('report', '* * * * *', () => undefined))
  await group.advance(100)
  return new WeakRef(group.clock)
}

test('a closed ensemble is freed, even if onError can reach the handle of a job', async () => {
  setFlagsFromString('--expose-gc')
  const collect = runInNewContext('gc') as () => void
  const clocks: WeakRef<object>[] = []
  for (let count = 0; count < 10; count += 1) clocks.push(await runService())
  await new Promise(setImmediate)
  collect()

  expect(clocks.filter((clock) => clock.deref() !== undefined).length).toBeLessThan(5)
})
