/** Finds the rows that no key of an app opens, for an operator who has only a session. */
import type { Session } from '@conclave/core'
import { labelsOf, ownKeysOf } from './outbox-keys.ts'
import { OutboxLayout } from './outbox-layout.ts'
import type { ForeignRow, OutboxDatabase, OutboxTable } from './outbox-table.ts'
import { readZnodes } from './outbox-znodes.ts'

interface ForeignRowQuery extends Pick<OutboxDatabase, 'fingerprints'> {
  readonly appPath: string
  readonly limit: number
}

/** Returns the oldest foreign rows of the app, up to `limit`. */
export async function findForeignRows(
  session: Session,
  table: OutboxTable,
  { appPath, fingerprints, limit }: ForeignRowQuery,
  signal: AbortSignal,
): Promise<ForeignRow[]> {
  const layout = new OutboxLayout(appPath)
  const readKeys = async () =>
    layout.keysIn(await readZnodes(session, layout, { read: 'linearizable', signal }))
  for (;;) {
    const [keys, { origin }] = [await readKeys(), await table.survey([], signal)]
    // After an adoption, no process may have replaced the keys yet.
    const labels = labelsOf(ownKeysOf(keys, fingerprints, origin))
    const rows = await table.listForeign(labels, limit, signal)
    // The rows of a key that was made meanwhile are not foreign.
    if ((await readKeys()).length === keys.length) return rows
  }
}
