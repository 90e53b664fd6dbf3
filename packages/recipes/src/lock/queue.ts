/**
 * The queue of contenders below one znode, which locks, semaphores and elections share. Each contender is an ephemeral
 * sequential znode; those with lower numbers entered before it. lock-node.ts has the life of one contender.
 *
 * Deviation: the queue's own znode is a container, so that the ensemble deletes it after the last contender. Names of
 * locks can be as many as invoices. In kazoo's layout it stays, because a lock of kazoo creates it only once.
 */
import { TextDecoder } from 'node:util'
import type { CreatedZnode, ReadOptions, Session } from '@conclave/core'
import { childPath, validatePath } from '@conclave/core/internal'
import { systemClock, type Clock } from '../clock.ts'
import { systemEntropy, type Entropy } from '../entropy.ts'
import { codeOf, isOutcomeUnknown } from '../error-codes.ts'
import { tokenOf } from '../ownership.ts'
import {
  contenderName,
  isBefore,
  isUnordered,
  parseName,
  type ContenderKind,
  type Layout,
  type ParsedName,
} from './layout.ts'

/** A contender's znode, from its name alone. */
export interface QueuedName extends ParsedName {
  readonly path: string
}

/** A member that has a lock, or waits for it. */
export interface Contender {
  /** The name that the member gave, such as `JoinOptions.id`. */
  readonly id: string
  /** The fencing token that it has as an owner. */
  readonly token: bigint
  /** When it entered the queue, by the leader's clock, in ms since 1970. */
  readonly sinceMs: number
}

/** Options that all recipes with a queue share. */
export interface QueueOptions {
  /** The name that others see in `holder()` and `waiters()`. Default: the id of the session. */
  readonly id?: string | undefined
  /** The clock for timeouts. Default: that of the machine. */
  readonly clock?: Clock | undefined
  /** The randomness of ids and backoff. Default: that of the machine. */
  readonly entropy?: Entropy | undefined
}

/** The options that `QueueOptions` has. */
export const queueKeys = ['id', 'clock', 'entropy'] as const

export class ContenderQueue {
  readonly session: Session
  readonly path: string
  readonly layout: Layout
  readonly id: string
  readonly clock: Clock
  readonly entropy: Entropy
  readonly #parentData: string

  /** `parentData` is the data of the queue's znode if this contender creates it. */
  constructor(
    session: Session,
    path: string,
    options: QueueOptions | undefined,
    { layout = 'native', parentData = '' }: { layout?: Layout; parentData?: string } = {},
  ) {
    validatePath(path)
    this.session = session
    this.path = path
    this.layout = layout
    this.id = options?.id ?? session.id
    this.clock = options?.clock ?? systemClock
    this.entropy = options?.entropy ?? systemEntropy
    this.#parentData = parentData
  }

  /** Creates the znode of a new contender. Finds it if the answer was lost, so that it never blocks the others. */
  async create(kind: ContenderKind, data = this.id): Promise<CreatedZnode> {
    const prefix = childPath(this.path, contenderName(this.layout, kind, this.entropy.id()))
    for (;;) {
      try {
        return await this.session.create(prefix, data, { mode: 'ephemeral', sequential: true })
      } catch (error) {
        const isLost = isOutcomeUnknown(error) && !this.session.alive.aborted
        if (codeOf(error) === 'NO_NODE') await this.#createParent()
        else if (!isLost) throw error
        const found = isLost ? await this.#find(prefix) : undefined
        if (found !== undefined) return found
      }
    }
  }

  /** Reads all contenders, in the order in which they entered. */
  async names(options?: ReadOptions): Promise<QueuedName[]> {
    const names = this.#inOrder(await this.#children(options), () => true)
    return names.some(isUnordered) ? this.#byCreation(names) : names
  }

  /**
   * Reads the contenders before the one at `path`, in their order. Returns `undefined` if that one is not there. Every
   * next owner does this, and nearly always there is none. So the others are neither kept nor sorted.
   */
  async ahead(path: string): Promise<QueuedName[] | undefined> {
    const children = await this.#children()
    const name = path.slice(path.lastIndexOf('/') + 1)
    const own = children.includes(name) ? parseName(this.layout, name) : undefined
    if (own === undefined) return undefined
    if (!isUnordered(own)) return this.#inOrder(children, (other) => isBefore(other, own))
    const names = await this.#byCreation(this.#inOrder(children, () => true))
    const index = names.findIndex((one) => one.path === path)
    return index < 0 ? undefined : names.slice(0, index)
  }

  /** Reads who the contenders are. Those that leave meanwhile are left out. */
  async describe(names: readonly QueuedName[]): Promise<Contender[]> {
    const read = await Promise.all(names.map(({ path }) => this.session.find(path)))
    return read.flatMap((znode) => {
      if (znode === undefined) return []
      const id = new TextDecoder().decode(znode.data)
      return [{ id, token: tokenOf(znode.stat), sinceMs: znode.stat.ctime }]
    })
  }

  async #children(options?: ReadOptions): Promise<readonly string[]> {
    try {
      return await this.session.children(this.path, options)
    } catch (error) {
      if (codeOf(error) === 'NO_NODE') return []
      throw error
    }
  }

  /** Returns the contenders among these znodes that `isWanted` selects. */
  #inOrder(
    children: readonly string[],
    isWanted: (contender: ParsedName) => boolean,
  ): QueuedName[] {
    const names: QueuedName[] = []
    for (const name of children) {
      const parsed = parseName(this.layout, name)
      if (parsed === undefined || !isWanted(parsed)) continue
      // With a spread, this took four times as long.
      const { kind, sequence } = parsed
      names.push({ kind, sequence, path: childPath(this.path, name) })
    }
    return names.sort((a, b) => (isBefore(a, b) ? -1 : 1))
  }

  /** Sorts contenders by the zxids that created them. Those that have left meanwhile are left out. */
  async #byCreation(names: readonly QueuedName[]): Promise<QueuedName[]> {
    const created: { readonly name: QueuedName; readonly czxid: number }[] = []
    for (const name of names) {
      const stat = await this.session.exists(name.path)
      if (stat !== undefined) created.push({ name, czxid: stat.czxid })
    }
    return created.sort((a, b) => a.czxid - b.czxid).map(({ name }) => name)
  }

  async #createParent(): Promise<void> {
    const mode = this.layout === 'kazoo' ? 'persistent' : 'container'
    try {
      await this.session.create(this.path, this.#parentData, { mode, parents: true })
    } catch (error) {
      // Another contender was first, or the next attempt shows whether the znode exists.
      if (codeOf(error) !== 'NODE_EXISTS' && !isOutcomeUnknown(error)) throw error
    }
  }

  /** Returns the contender whose creation was not answered, if there is one. */
  async #find(prefix: string): Promise<CreatedZnode | undefined> {
    // The session can be on another server now, which may not have applied the creation yet.
    const names = await this.names({ read: 'linearizable' })
    const path = names.find((one) => one.path.startsWith(prefix))?.path
    const stat = path === undefined ? undefined : await this.session.exists(path)
    return path === undefined || stat === undefined ? undefined : { path, stat }
  }
}
