/** Reads and writes the znodes that outbox-layout.ts describes. */
import type { ReadOptions, ReadResult, Session } from '@conclave/core'
import { orAborted } from '../../support/abort-signals.ts'
import { scanned } from '../../support/calls/scanned.ts'
import { ignoring } from '../../support/error-codes.ts'
import { ensureZnode, retry, type Dependencies } from '../../support/writes/retry.ts'
import { observeRollout } from '../format-guard.ts'
import { ownKeysOf, type OutboxKeys } from './outbox-keys.ts'
import type { OutboxLayout, OutboxState } from './outbox-layout.ts'

/** The first version of the protocol whose processes read sealed rows. */
const sealingVersion = 13

/** What a process knows that the znodes may lack. */
export interface OutboxNews {
  readonly origin: string
  readonly fingerprints: readonly string[]
  /** The keys that it has seen last. */
  readonly lastKeys: OutboxKeys
}

/** Returns the root and its children, by their paths. */
export async function readZnodes(
  session: Session,
  { root }: OutboxLayout,
  options: ReadOptions,
): Promise<ReadonlyMap<string, ReadResult>> {
  const znodes = await scanned(session, root, 'children', options)
  return new Map(znodes.map((znode) => [znode.path, znode]))
}

/** Writes only what has changed. Any number of processes may call it at once. */
export function updateZnodes(
  dependencies: Dependencies,
  layout: OutboxLayout,
  { origin, fingerprints, lastKeys }: OutboxNews,
  signal: AbortSignal,
): Promise<OutboxState> {
  const { session, clock } = dependencies
  const { appPath, root, rollout: recordPath } = layout
  const update = async (): Promise<OutboxState> => {
    const znodes = await readZnodes(session, layout, { read: 'linearizable', signal })
    const known = layout.stateIn(znodes)
    for (const path of [layout.records, recordPath])
      if (!znodes.has(path)) await orAborted(ensureZnode(dependencies, path), signal)

    const stored = znodes.get(layout.keys)
    const found = stored === undefined ? lastKeys : layout.keysIn(znodes)
    const keys = ownKeysOf(found, fingerprints, origin)
    const text = JSON.stringify(keys)
    if (stored === undefined) await session.create(layout.keys, text, { signal })
    else if (text !== JSON.stringify(found))
      await session.set(layout.keys, text, { version: stored.stat.version, signal })

    const format = { appPath, recordPath, version: sealingVersion }
    const rollout = await observeRollout(session, format, clock.now()).catch(ignoring('NO_AUTH'))
    // A rollback would also take back the program's first use of `tx`, so a new outbox need not wait for one.
    const isEarly = known === undefined && rollout === 'upgraded'
    if (isEarly) await session.set(recordPath, 'current', { signal })
    if (known?.origin !== origin) await session.set(root, origin, { signal })
    const sealsRows = rollout === undefined ? known?.sealsRows === true : rollout === 'current'
    return { origin, keys, sealsRows: sealsRows || isEarly }
  }
  return retry(dependencies, update, { onConflict: 'retry', signal })
}
