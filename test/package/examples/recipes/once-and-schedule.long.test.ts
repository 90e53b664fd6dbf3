/** The examples of docs/recipes/once-and-schedule.md. */
import { join, type App, type JobRun } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from 'conclave/testing'
import { describe, expect, test } from 'vitest'

function joinAll(group: TestEnsemble): Promise<App[]> {
  return Promise.all(group.peers.map((peer) => join(peer, '/shop', { clock: group.clock })))
}

describe('once', () => {
  test('runs a migration in one process, and all get its result', async () => {
    await using group = await ensemble()
    let count = 0
    const migrate = async (): Promise<number> => {
      await group.clock.sleep(1_000)
      return (count += 1)
    }
    const start = async (app: App): Promise<number | undefined> => {
      const version = await app.once('migration-42', () => migrate())
      return version
    }

    expect(await Promise.all((await joinAll(group)).map(start))).toEqual([1, 1, 1])
  })
})

describe('schedule', () => {
  test('runs each scheduled time in one process, with a time zone and a record', async () => {
    await using group = await ensemble()
    const sent: string[] = []
    const sendInvoices = async ({ plannedAt }: JobRun): Promise<void> => {
      await group.clock.sleep(10)
      sent.push(plannedAt.toISOString())
    }
    const start = (app: App): void => {
      const options = { timeZone: 'Europe/Berlin' }
      app.schedule('invoices', '15 23 * * *', (run) => sendInvoices(run), options)
    }
    const apps = await joinAll(group)
    apps.forEach(start)
    await group.until(() => sent.length > 0, { withinMs: 120_000 })
    await group.advance(1_000)

    expect(sent).toEqual(['2023-11-14T22:15:00.000Z'])
  })

  test('guard refuses the write of a run that is over', async () => {
    await using group = await ensemble()
    const [app, other] = (await joinAll(group)) as [App, App]
    const session = await group.peer(1).session()
    await session.create('/shop/last-report', '')
    const runs: JobRun[] = []
    const storeReport = async (run: JobRun): Promise<void> => {
      const report = run.plannedAt.toISOString()
      await session.txn().guard(run).set('/shop/last-report', report).commit()
    }
    app.schedule('report', '* * * * *', async (run) => {
      await storeReport(run)
      runs.push(run)
    })
    await group.until(() => runs.length === 1)

    await expect(storeReport(runs[0]!)).rejects.toMatchObject({ code: 'NO_NODE' })
    expect(await other.members()).toHaveLength(3)
  })
})
