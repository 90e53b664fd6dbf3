/**
 * Creates and deletes the znode of a *contender*: an ephemeral sequential entry in a lock's queue.
 *
 * The first contender creates the queue's znode and its own in one transaction, whose success proves that nobody is
 * ahead. If it is still alone at its release, it deletes both in one transaction too. All others create and delete only
 * their own znode.
 *
 * Unlike in ZooKeeper's recipe, the queue's znode is a container, which the ensemble deletes once it is empty. In
 * kazoo's layout it is persistent, because a kazoo lock creates it only once.
 */
import type { CreatedZnode } from '@conclave/core'
import { assert, childPath, parentOf } from '@conclave/core/internal'
import { codeOf, isOutcomeUnknown } from '../support/error-codes.ts'
import { ensureZnode, retry } from '../support/writes/retry.ts'
import { contenderName, type ContenderKind } from './layout.ts'
import type { LocalQueue } from './local-queue.ts'
import type { ContenderQueue } from './queue.ts'

/** The znode of a contender. */
export interface Entered extends CreatedZnode {
  /** True if it was created together with the queue's znode. */
  readonly isFirst: boolean
}

const contender = { mode: 'ephemeral', sequential: true } as const

/**
 * Creates the znode of a new contender. After a lost reply, searches for the znode, so that no orphan blocks the queue.
 */
export async function enter(
  queue: ContenderQueue,
  local: LocalQueue,
  kind: ContenderKind,
  id: string,
): Promise<Entered> {
  const prefix = childPath(queue.path, contenderName(queue.layout, kind, id))
  for (;;) {
    // Wait while an earlier contender of this session is creating the queue's znode. If the queue exists, that
    // contender has to retry, and this one would overtake it.
    while (local.isOpening) await local.opened()
    const isOpener = !local.hasZnode
    if (isOpener) local.beginOpening()
    try {
      if (isOpener) {
        const entered = await createQueue(queue, prefix)
        local.hasZnode = true
        if (entered !== undefined) return entered
      } else {
        const { path, stat } = await queue.session.create(prefix, queue.id, contender)
        return { path, stat, isFirst: false }
      }
    } catch (error) {
      const isLost = isOutcomeUnknown(error) && !queue.session.alive.aborted
      if (codeOf(error) === 'NO_NODE') local.hasZnode = false
      else if (!isLost) throw error
      const found = isLost ? await find(queue, prefix) : undefined
      if (found !== undefined) return found
    } finally {
      if (isOpener) local.endOpening()
    }
  }
}

/**
 * Deletes the znode of a contender. Resolves when it is deleted, or when the session has ended. Returns `gone` if
 * somebody else has deleted it.
 */
export async function leave(
  queue: ContenderQueue,
  local: LocalQueue,
  { path, isFirst }: Entered,
): Promise<'gone' | undefined> {
  const { session } = queue
  let mayHaveDeletedIt = false
  // Only the creator deletes the queue's znode, since an existing znode might belong to the application.
  if (isFirst && queue.layout === 'native' && local.isAlone) {
    local.hasZnode = false
    try {
      await session.txn().delete(path).delete(queue.path).commit()
      return undefined
    } catch (error) {
      if (codeOf(error) === 'NOT_EMPTY') local.hasZnode = true
      mayHaveDeletedIt = isOutcomeUnknown(error)
    }
  }
  const remove = (): Promise<void> =>
    session.delete(path).catch((error: unknown) => {
      mayHaveDeletedIt ||= isOutcomeUnknown(error)
      throw error
    })
  const failure = await retry(queue, remove).catch((error: unknown) => {
    if (!session.alive.aborted && codeOf(error) !== 'NO_NODE') throw error
    return codeOf(error)
  })
  local.listing?.remove(path)
  return failure === 'NO_NODE' && !mayHaveDeletedIt ? 'gone' : undefined
}

/** Creates the queue's znode with its first contender. Returns `undefined` if the queue exists. */
async function createQueue(queue: ContenderQueue, prefix: string): Promise<Entered | undefined> {
  const { session, path } = queue
  const mode = queue.layout === 'kazoo' ? 'persistent' : 'container'
  for (;;) {
    try {
      const txn = session.txn().create(path, queue.parentData, { mode })
      const [, created] = (await txn.create(prefix, queue.id, contender).commit()).results
      assert(created?.type === 'create', 'a transaction has the results of its operations')
      return { path: created.path, stat: created.stat, isFirst: true }
    } catch (error) {
      if (codeOf(error) === 'NODE_EXISTS') return undefined
      if (codeOf(error) === 'NO_NODE') await ensureZnode(queue, parentOf(path))
      // The parent's ACL can forbid the create even though the queue already exists.
      else if (codeOf(error) === 'NO_AUTH' && (await session.exists(path))) return undefined
      else throw error
    }
  }
}

/** Searches for the contender's znode after the reply to its create was lost. */
async function find(queue: ContenderQueue, prefix: string): Promise<Entered | undefined> {
  // The session can be on another server now, which may not have applied the creation yet.
  const names = await queue.names({ read: 'linearizable' })
  const path = names.find((one) => one.path.startsWith(prefix))?.path
  const stat = path === undefined ? undefined : await queue.session.exists(path)
  return path === undefined || stat === undefined ? undefined : { path, stat, isFirst: false }
}
