/** What a process that polls does now and then: it brings the znodes and the table up to date, and looks for foreign rows. */
import { CoordinationError } from '@conclave/core'
import { labelsOf } from './outbox-keys.ts'
import type { OutboxStore } from './outbox-store.ts'

/** More foreign rows are not counted. */
const maxCounted = 100

export type UpkeepTask = (
  store: OutboxStore,
  appPath: string,
  signal: AbortSignal,
) => Promise<unknown>

/** By the name under which the failure of each is reported. None of those keeps the app's own rows from moving. */
export const upkeepTasks: ReadonlyMap<string, UpkeepTask> = new Map<string, UpkeepTask>([
  [
    'outbox keys',
    async (store, _, signal) => store.publish((await store.survey(signal)).origin, signal),
  ],
  ['outbox upgrade', async (store, _, signal) => (await store.table()).upgrade(signal)],
  ['outbox rows of another service', refuseForeignRows],
])

async function refuseForeignRows(
  store: OutboxStore,
  appPath: string,
  signal: AbortSignal,
): Promise<void> {
  const { keys } = await store.ready(signal)
  const { length } = await (await store.table()).listForeign(labelsOf(keys), maxCounted, signal)
  if (length === 0) return
  const count = length === 1 ? '1 job' : `${length}${length === maxCounted ? ' or more' : ''} jobs`
  const message = `the outbox table has ${count} that this service does not run, because it lacks the key, as after the restore of another service's dump: list them with \`conclave outbox ${appPath}\`, and add --delete to drop them`
  throw new CoordinationError('NO_AUTH', message)
}
