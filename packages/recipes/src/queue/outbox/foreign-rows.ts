/** Finds the rows that no key of an app opens, for an operator who has only a session. */
import type { Session } from '@conclave/core'
import { labelsOf } from './outbox-keys.ts'
import { OutboxLayout } from './outbox-layout.ts'
import type { ForeignRow, Labels, OutboxTable } from './outbox-table.ts'
import { readZnodes } from './outbox-znodes.ts'

/** Returns the oldest foreign rows of the app at `appPath`, up to `limit`. */
export async function findForeignRows(
  session: Session,
  table: OutboxTable,
  { appPath, limit }: { readonly appPath: string; readonly limit: number },
  signal: AbortSignal,
): Promise<ForeignRow[]> {
  const layout = new OutboxLayout(appPath)
  const readLabels = async (): Promise<Labels> =>
    labelsOf(layout.keysIn(await readZnodes(session, layout, { read: 'linearizable', signal })))
  for (;;) {
    const labels = await readLabels()
    const rows = await table.listForeign(labels, limit, signal)
    // The rows of a key that was made meanwhile are not foreign.
    if (String(await readLabels()) === String(labels)) return rows
  }
}
