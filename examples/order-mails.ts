import type { App } from 'conclave'
import type { Pool, PoolClient } from 'pg'

type Receipt = { order: number; xid: string | null }

async function ask(database: Pool | PoolClient, call: string, values: unknown[] = []) {
  const { rows } = await database.query<{ text: string }>(`SELECT ${call}::text AS text`, values)
  return rows[0]?.text ?? null
}

/** Call this between BEGIN and COMMIT. If it rejects, roll back. */
export async function addReceipt(app: App, client: PoolClient, order: number): Promise<void> {
  const xid = await ask(client, 'pg_current_xact_id()')
  await app.queue<Receipt>('receipts').add({ order, xid })
}

export function sendReceipts(app: App, pool: Pool, send: (order: number) => Promise<void>): void {
  app.queue<Receipt>('receipts').work(async ({ data, later }) => {
    const status = await ask(pool, 'pg_xact_status($1)', [data.xid])
    if (status === 'in progress') throw later(200)
    if (status === null) throw new Error('PostgreSQL has forgotten this old transaction')
    if (status === 'committed') await send(data.order)
  })
}
