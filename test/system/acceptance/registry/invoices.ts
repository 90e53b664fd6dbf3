/**
 * A replica's work that must happen once: invoice numbers, a mail and a reminder for each invoice, and a job. It reports the
 * start of each run, and each result that it has got. history.ts judges them.
 */
import { randomUUID } from 'node:crypto'
import type { App } from 'conclave/recipes'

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

export interface Invoices {
  /** Writes the next invoice, and sends its mail. */
  next(): Promise<void>
  /** Reads these invoices, and asks for their mails again. */
  audit(numbers: readonly number[]): Promise<void>
}

/** Resolves after a migration that runs once. */
export async function openInvoices(
  app: App,
  durable: boolean,
  report: (notice: InvoiceNotice) => void,
): Promise<Invoices> {
  const once = async (kind: 'migration' | 'mail', key: number): Promise<void> => {
    const run = (): string => {
      report({ type: 'run', kind, key })
      return randomUUID()
    }
    // By default, a run that a crash has interrupted starts again.
    const value = await app.once(`${kind}-${key}`, run, { durable, interrupted: 'skip' })
    report({ type: 'result', kind, key, value })
  }
  await once('migration', 1)

  const invoices = app.map<string>('invoices')
  const reminders = app.schedules(
    'reminders',
    ({ key }) => report({ type: 'run', kind: 'reminder', key: Number(key) }),
    { durable },
  )
  // With `all`, the time of a lost claim runs again, however long the outage was.
  app.schedule(
    'job',
    { everyMs: 2_000 },
    ({ plannedAt }) => report({ type: 'run', kind: 'job', key: plannedAt.getTime() }),
    { durable, missed: 'all' },
  )

  return {
    async next() {
      const value = randomUUID()
      const write = async (): Promise<number> => {
        const number = await app.counter('invoices').add(1)
        await invoices.set(String(number), value)
        await reminders.set(String(number), new Date(Date.now() + 1_500))
        return number
      }
      const key = await (durable ? app.durable(write) : write())
      report({ type: 'result', kind: 'invoice', key, value })
      await once('mail', key)
    },
    async audit(numbers) {
      const audits = numbers.map(async (key) => {
        const value = await invoices.get(String(key), { read: 'linearizable' })
        report({ type: 'result', kind: 'invoice', key, value })
        await once('mail', key)
      })
      await Promise.all(audits)
    },
  }
}
