/** The examples of docs/recipes/jobs.md. */
import { join, type JobRun } from 'conclave/recipes'
import { ensemble } from 'conclave/testing'
import { expect, test } from 'vitest'

test('a job is run by hand, succeeds at its second attempt, and finishes before close()', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await join(group.peer(1), '/shop', { clock: group.clock, onError: () => undefined })
  const steps: string[] = []
  const sendInvoices = async ({ attempt, signal }: JobRun): Promise<void> => {
    steps.push(`attempt ${attempt}`)
    if (attempt === 1) throw new Error('no paper')
    await group.clock.sleep(3_000, signal)
    steps.push('sent')
  }
  const job = app.schedule('invoices', '15 23 * * *', (run) => sendInvoices(run), {
    timeZone: 'Europe/Berlin',
    retry: { attempts: 3, backoffMs: 1_000 },
    maxRunMs: 600_000,
  })
  await job.pause()
  await job.runNow()
  await job.resume()
  await group.until(() => steps.length === 2)
  const next = await job.nextRun()
  const failures = (await job.history()).filter(({ state }) => state === 'failed')
  await app.close({ graceMs: 20_000 })

  expect(steps).toEqual(['attempt 1', 'attempt 2', 'sent'])
  expect(next).toEqual(new Date('2023-11-14T22:15:00Z'))
  expect(failures).toMatchObject([{ isManual: true, error: { message: 'no paper' } }])
})

test('a process runs and inspects a job that another has scheduled', async () => {
  await using group = await ensemble({ peers: 1 })
  const joined = () => join(group.peer(1), '/shop', { clock: group.clock })
  const [worker, app] = [await joined(), await joined()]
  let runCount = 0
  worker.schedule('invoices', '15 23 * * *', () => (runCount += 1))
  await group.advance(1_000)

  const invoices = app.job('invoices')
  await invoices.runNow()
  const last = await invoices.lastRun()

  await group.advance(1_000)
  expect(runCount).toBe(1)
  expect(last?.state).not.toBe('failed')
  expect(await invoices.lastRun()).toMatchObject({ state: 'done', isManual: true })
})
