/** Creates the buckets of a queue at their first write, and deletes them once the queue is empty. */
import type { Session, Transaction } from '@conclave/core'
import { parentOf } from '@conclave/core/internal'
import { ignoring } from '../../support/error-codes.ts'
import { isOfGroups } from '../format/lanes.ts'
import { bucketCount, bucketsOf, type QueueLayout } from '../format/layout.ts'

/**
 * An empty queue keeps this many buckets for each folder. A folder that needs more in quick succession gets all at once,
 * because each creation can cost the other writers a conflict.
 */
const fewCount = 3
const quickMs = 1_000

/** What one writer knows of the buckets. A stale view causes a conflict. */
export class Buckets {
  readonly #layout: QueueLayout
  /** The buckets that exist; `all` if none is missing. */
  #known: ReadonlySet<string> | 'all' | undefined
  /** The local time at which this writer has last created some. */
  #createdMs = -Infinity

  constructor(layout: QueueLayout) {
    this.#layout = layout
  }

  /** False if `read` must be awaited before `create`. */
  get areKnown(): boolean {
    return this.#known !== undefined
  }

  async read(session: Session): Promise<void> {
    const paths = await readBuckets(session, this.#layout)
    const isComplete = paths.length === this.#layout.folders.length * bucketCount
    this.#known = isComplete ? 'all' : new Set(paths)
  }

  forget(): void {
    this.#known = undefined
  }

  /** Adds the creation of the missing parents of these znodes to a transaction. */
  create(txn: Transaction, paths: Iterable<string>, localMs: number): void {
    const known = this.#known
    if (known === undefined || known === 'all') return
    const missing = new Set<string>()
    for (const path of paths) if (!known.has(parentOf(path))) missing.add(parentOf(path))
    const isQuick = localMs < this.#createdMs + quickMs
    for (const [folder, needed] of Map.groupBy(missing, parentOf)) {
      const absent = bucketsOf(folder).filter((bucket) => !known.has(bucket))
      const isBusy = needed.length + (isQuick ? bucketCount - absent.length : 0) > fewCount
      for (const bucket of isBusy ? absent : needed) txn.create(bucket)
      this.#createdMs = localMs
      this.forget()
    }
  }
}

/** Deletes the buckets of a queue, unless they are few. Rejects with a conflict if one of them is not empty. */
export async function deleteBuckets(
  session: Session,
  layout: QueueLayout,
  rootVersion: number,
): Promise<void> {
  const paths = await readBuckets(session, layout)
  if (paths.length <= layout.folders.length * fewCount) return
  const txn = session.txn().check(layout.root, rootVersion)
  for (const path of paths) txn.delete(path)
  await txn.commit()
}

async function readBuckets(session: Session, { folders }: QueueLayout): Promise<string[]> {
  const lists = folders.map(async (folder) => {
    const names = await session.children(folder).catch(ignoring('NO_NODE'))
    return names?.filter((name) => !isOfGroups(name)).map((name) => `${folder}/${name}`) ?? []
  })
  return (await Promise.all(lists)).flat()
}
