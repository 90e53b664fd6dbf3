/**
 * A workload that must happen once: invoice numbers, a mail and a reminder for each invoice, and a job. It reports the start of
 * each run, and each result that it has got.
 */
import { randomUUID } from 'node:crypto'
import type { App } from 'conclave/recipes'
import { nowMs } from '../../../../support/processes/waiting.ts'
import { keepCalling, report } from './calls.ts'

export type InvoiceNotice =
  | {
      readonly type: 'run'
      readonly kind: 'migration' | 'mail' | 'reminder' | 'job'
      readonly key: number
    }
  | {
      readonly type: 'result'
      readonly kind: 'migration' | 'mail' | 'invoice'
      readonly key: number
      readonly value: string | undefined
    }

const note = (notice: InvoiceNotice): void => report({ ...notice, atMs: nowMs() })

/** Resolves after a migration that runs once. */
export async function invoices(app: App, durable: boolean) {
  const once = async (kind: 'migration' | 'mail', key: number): Promise<void> => {
    const run = (): string => {
      note({ type: 'run', kind, key })
      return randomUUID()
    }
    // By default, a run that a crash has interrupted starts again.
    const value = await app.once(`${kind}-${key}`, run, { durable, interrupted: 'skip' })
    note({ type: 'result', kind, key, value })
  }
  await once('migration', 1)

  const stored = app.map<string>('invoices')
  const reminders = app.schedules(
    'reminders',
    ({ key }) => note({ type: 'run', kind: 'reminder', key: Number(key) }),
    { durable },
  )
  // With `all`, the time of a lost claim runs again, however long the outage was.
  app.schedule(
    'job',
    { everyMs: 2_000 },
    ({ plannedAt }) => note({ type: 'run', kind: 'job', key: plannedAt.getTime() }),
    { durable, missed: 'all' },
  )

  keepCalling(async () => {
    const value = randomUUID()
    const write = async (): Promise<number> => {
      const number = await app.counter('invoices').add(1)
      await stored.set(String(number), value)
      await reminders.set(String(number), new Date(Date.now() + 1_500))
      return number
    }
    const key = await (durable ? app.durable(write) : write())
    note({ type: 'result', kind: 'invoice', key, value })
    await once('mail', key)
  })

  return {
    /** Reads these invoices, and asks for their mails again. */
    async audit(numbers: readonly number[]): Promise<void> {
      const audits = numbers.map(async (key) => {
        const value = await stored.get(String(key), { read: 'linearizable' })
        note({ type: 'result', kind: 'invoice', key, value })
        await once('mail', key)
      })
      await Promise.all(audits)
    },
  }
}
