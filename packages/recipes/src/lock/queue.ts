/**
 * The queue of contenders below one znode, which locks, semaphores and elections share. Each contender is an ephemeral
 * sequential znode; those with lower numbers entered before it. lock-node.ts implements the lifecycle of one contender.
 * Where the locks of an app are in the lock table instead, `contenders`, `findHolder` and `removeHolders` ask that.
 */
import { TextDecoder } from 'node:util'
import type { Call, ReadOptions, Session } from '@conclave/core'
import { childPath, lockFlags, validatePath, type LockRow } from '@conclave/core/internal'
import { orAborted } from '../support/abort-signals.ts'
import { orUnknown } from '../support/writes/unknown-outcome.ts'
import { Deadline, remainingLimits } from '../support/calls/deadline.ts'
import { latestRead } from '../support/calls/latest-read.ts'
import { systemClock, type Clock } from '../support/clock.ts'
import { systemEntropy, type Entropy } from '../support/entropy.ts'
import { codeOf, ignoring } from '../support/error-codes.ts'
import { tokenOf } from '../support/ownership/ownership.ts'
import { retry } from '../support/writes/retry.ts'
import type { Holder } from '../support/calls/long-waits.ts'
import {
  isBefore,
  isHandle,
  isUnordered,
  parseName,
  type Layout,
  type ParsedName,
} from './layout.ts'
import { TableClient } from './table/table-client.ts'
import { lookAt, mayBeInTable, revoke } from './table/table-reads.ts'

/** A contender's znode, from its name alone. */
export interface QueuedName extends ParsedName {
  readonly path: string
}

/** A process that holds a lock, or waits for it. */
export interface Contender {
  /** The name that the process gave, such as `JoinOptions.id`. */
  readonly id: string
  /** The fencing token that it has as an owner. */
  readonly token: bigint
  /** When it entered the queue, by the leader's clock, in ms since 1970. */
  readonly sinceMs: number
}

/** Options that all recipes with a queue share. */
export interface QueueOptions {
  /** The name that other processes see in `holder()` and `waiters()`. Default: the id of the session. */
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
  /** The data of the queue's znode if this contender creates it. */
  readonly parentData: string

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
    this.parentData = parentData
  }

  /** The session's client of the lock table, if a lock at this path can be there. */
  get table(): TableClient | undefined {
    return this.layout === 'native' && mayBeInTable(this.path)
      ? TableClient.of(this.session)
      : undefined
  }

  /** Reads all contenders, in the order in which they entered. */
  async names(options?: ReadOptions): Promise<QueuedName[]> {
    const remaining = remainingLimits(options, this.clock)
    const names = this.#inOrder(await this.#children(options))
    return names.some(isUnordered) ? this.#byCreation(names, remaining) : names
  }

  /** Reads who the contenders are. Those that leave meanwhile are left out. */
  async describe(names: readonly QueuedName[], call?: Call): Promise<Contender[]> {
    const read = await Promise.all(names.map(({ path }) => this.session.find(path, call)))
    return read.flatMap((znode) => {
      if (znode === undefined) return []
      const id = new TextDecoder().decode(znode.data)
      return [{ id, token: tokenOf(znode.stat), sinceMs: znode.stat.ctime }]
    })
  }

  /** Reads who the contenders are, from the position `from` to the one before `to`. */
  async contenders(from: number, to: number, given?: ReadOptions): Promise<Contender[]> {
    const options = latestRead(given)
    const remaining = remainingLimits(options, this.clock)
    if (this.table !== undefined) {
      const wanted = { count: to, isLocal: options.read === 'local' }
      const deadline = new Deadline(options, this.clock, `reading the holder of ${this.path}`)
      const rows = await deadline.during((signal) =>
        lookAt(this.session, this.path, wanted, signal),
      )
      if (rows !== undefined) return rows.slice(from).map(contenderOf)
    }
    for (let call: ReadOptions = { ...options, ...remaining() }; ; call = remaining()) {
      const names = (await this.names(call)).slice(from, to)
      const contenders = await this.describe(names, remaining())
      // If all have left meanwhile, others may have taken their places.
      if (contenders.length > 0 || names.length === 0) return contenders
    }
  }

  /**
   * Reads the current holders: the first `size` contenders, or without `size`, the leading readers or the single
   * writer.
   */
  async holders(size: number | undefined, options?: ReadOptions): Promise<QueuedName[]> {
    const names = await this.names(options)
    const writerAt = names.findIndex(({ kind }) => kind !== 'read')
    return names.slice(0, size ?? (writerAt < 0 ? Infinity : Math.max(1, writerAt)))
  }

  /** Reads who keeps the waiters waiting, from the session's own peer. `size` is the number of permits. */
  async findHolder(size: number): Promise<Holder | undefined> {
    const { session, path } = this
    const rows =
      this.table && (await lookAt(session, path, { count: 1, isLocal: true }, session.alive))
    if (rows !== undefined) {
      const [first] = rows
      if (first === undefined) return undefined
      const [id, , token, , flags] = first
      return { key: String(token), id, isHandle: (flags & lockFlags.handle) !== 0 }
    }
    const names = await this.holders(size)
    const [first] = await this.describe(names.slice(0, 1))
    // Use the newest holder as the key: a semaphore is stuck only if no permit changes hands.
    const key = names.at(-1)?.path ?? ''
    return first && { key, id: first.id, isHandle: names.every((one) => isHandle(one.path)) }
  }

  /** Takes the lock from its holders, which aborts their signals. Returns who they were. */
  async removeHolders(signal: AbortSignal): Promise<Contender[]> {
    const { session, path } = this
    const rows = this.table && (await lookAt(session, path, { count: 0, isLocal: false }, signal))
    if (rows?.length === 0) return []
    if (rows !== undefined) {
      const upTo = rows.reduce((highest, [, , token]) => Math.max(highest, token), 0)
      await orUnknown(`the release of ${path}`, revoke(session, path, upTo, signal), signal)
      return rows.map(contenderOf)
    }
    const names = await orAborted(this.holders(undefined, { read: 'linearizable', signal }), signal)
    const holders = await orAborted(this.describe(names, { signal }), signal)
    const remove = (name: QueuedName): Promise<void> =>
      retry(this, () => session.delete(name.path).catch(ignoring('NO_NODE')))
    await orUnknown(`the release of ${this.path}`, Promise.all(names.map(remove)), signal)
    return holders
  }

  async #children(options?: ReadOptions): Promise<readonly string[]> {
    try {
      return await this.session.children(this.path, options)
    } catch (error) {
      if (codeOf(error) === 'NO_NODE') return []
      throw error
    }
  }

  /** Parses and sorts the contenders among these children. */
  #inOrder(children: readonly string[]): QueuedName[] {
    const names: QueuedName[] = []
    for (const name of children) {
      const parsed = parseName(this.layout, name)
      if (parsed === undefined) continue
      // Copy the fields explicitly: an object spread takes four times as long.
      const { kind, sequence } = parsed
      names.push({ kind, sequence, path: childPath(this.path, name) })
    }
    return names.sort((a, b) => (isBefore(a, b) ? -1 : 1))
  }

  /** Sorts contenders by the zxids that created them. Those that have left meanwhile are left out. */
  async #byCreation(names: readonly QueuedName[], remaining: () => Call): Promise<QueuedName[]> {
    const created: { readonly name: QueuedName; readonly czxid: number }[] = []
    for (const name of names) {
      const stat = await this.session.exists(name.path, remaining())
      if (stat !== undefined) created.push({ name, czxid: stat.czxid })
    }
    return created.sort((a, b) => a.czxid - b.czxid).map(({ name }) => name)
  }
}

function contenderOf([id, , token, sinceMs]: LockRow): Contender {
  return { id, token: BigInt(token), sinceMs }
}
