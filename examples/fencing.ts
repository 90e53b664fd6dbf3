import type { App } from 'conclave'
import type { Pool } from 'pg'

/** Replaces the balance of an account by what `change` returns. One owner at a time may do that. */
export function changeBalance(
  app: App,
  database: Pool,
  id: string,
  change: (balance: number) => number | Promise<number>,
): Promise<void> {
  return app.lock(`account-${id}`, async ({ token }) => {
    // The fence rises before the read, so no earlier owner can write after it.
    const { rows } = await database.query<{ balance: number }>(
      'UPDATE accounts SET fence = $1 WHERE id = $2 AND fence <= $1 RETURNING balance',
      [token, id],
    )
    if (rows[0] === undefined) throw new Error(`account ${id} is missing, or has a later owner`)
    const balance = await change(rows[0].balance)
    // This process may have been paused for a minute here, and lost the lock.
    const { rowCount } = await database.query(
      'UPDATE accounts SET balance = $3 WHERE id = $2 AND fence <= $1',
      [token, id, balance],
    )
    if (rowCount === 0) throw new Error(`account ${id} has a later owner: nothing was written`)
  })
}
