/**
 * `App`, the facade that `join` returns. Each method is a thin wrapper that builds a recipe on the current session.
 * reconnecting-session.ts replaces expired sessions, and restarts long-running tasks.
 */
import { CoordinationError, type Call, type ReadOptions, type Session } from '@conclave/core'
import { assert, childPath } from '@conclave/core/internal'
import { checkOptions, type PointInTime } from '@conclave/runtime'
import { Barrier } from '../barrier/barrier.ts'
import { Cache, cacheKeys, type CacheOptions } from '../cache/cache.ts'
import { topicNameOf } from '../channels/arguments.ts'
import { Channels } from '../channels/channels.ts'
import {
  DirectChannels,
  isDirect,
  retentionIn,
  type DirectChannelsOptions,
} from '../channels/direct-channels.ts'
import { DirectRouter, requireRelay } from '../channels/direct-router.ts'
import type { RelayPlace } from '../channels/relay-line.ts'
import { Routers } from '../channels/routers.ts'
import { Election } from '../election/election.ts'
import type { Leader } from '../election/leader-changes.ts'
import type { Leadership } from '../election/leadership.ts'
import { discoveryKeys, type Discovery, type DiscoveryOptions } from '../group/discovery.ts'
import { Group, type MemberChange } from '../group/group.ts'
import type { Member, MemberDetails } from '../group/member.ts'
import type { OnceCall } from '../scheduling/once/once-call.ts'
import type { OnceRecord } from '../scheduling/once/once.ts'
import type { JobFunction } from '../scheduling/runs/perform-run.ts'
import type { JobOptions } from '../scheduling/schedule/schedule.ts'
import { withoutDate } from '../scheduling/times/date-text.ts'
import type { When } from '../scheduling/times/scheduled-times.ts'
import { Limiter, type LimiterOptions } from '../limiter/limiter.ts'
import { LocalLimiters } from '../limiter/local-limiters.ts'
import { Windows } from '../limiter/windows.ts'
import type { HeldLock } from '../lock/held-lock.ts'
import type { Contender, QueueOptions } from '../lock/queue.ts'
import type { DirectMap, DirectMapOptions } from '../map/direct/direct-map.ts'
import type { MapOptions, SharedMap } from '../map/shared-map.ts'
import { countQueues, type QueueState } from '../overview/queues.ts'
import { findQueues } from '../queue/reading/inspection.ts'
import { FoundStores, type StoreState } from '../overview/stores.ts'
import type { PartitionWork } from '../partitions/partition-run.ts'
import { checkPartitions, Partitioner, type PartitionOptions } from '../partitions/partitioner.ts'
import { QueueLinks } from '../queue/calls/queue-link.ts'
import type { OutboxDatabase } from '../queue/outbox/outbox-table.ts'
import { attachTailTable } from '../queue/tail/attached-tables.ts'
import type { TailTable } from '../queue/tail/tail-table.ts'
import type { AnySignals, QueueDefaults, QueueLimits } from '../queue/types.ts'
import { link, orAborted } from '../support/abort-signals.ts'
import { attempt } from '../support/ownership/attempt.ts'
import type { Clock } from '../support/clock.ts'
import type { Entropy } from '../support/entropy.ts'
import { encodeName } from '../support/encoding/names.ts'
import { remainingLimits } from '../support/calls/deadline.ts'
import { checkFunction, splitCall } from '../support/option-checks.ts'
import { housekeeping } from '../support/calls/binding.ts'
import type { Owner } from '../support/ownership/owner.ts'
import { certainty } from '../support/ownership/ownership.ts'
import type { Problem } from '../support/problem.ts'
import { inSession } from '../support/calls/sessions.ts'
import { Topic, type TopicOptions } from '../topic/topic.ts'
import { Topics } from '../topic/topics.ts'
import { Tables } from '../table/table.ts'
import { Counter } from '../value/counter.ts'
import { Value, valueKeys, type ValueOptions } from '../value/value.ts'
import {
  AppLocks,
  type AcquireCall,
  type LockCall,
  type LockRunCall,
  type Ran,
} from './app-locks.ts'
import { AppMaps } from './app-maps.ts'
import { runDurable } from './durable.ts'
import {
  beginJob,
  jobHandleOf,
  readOnce,
  runOnce,
  type Job,
  type JobHandle,
  type JobMember,
} from './jobs.ts'
import { Candidate } from './leading.ts'
import { queueOf, type Queue } from './queues.ts'
import type { ReconnectingSession } from './reconnecting-session.ts'
import {
  beginSchedules,
  type PlanFunction,
  type Schedules,
  type SchedulesOptions,
} from './schedules.ts'
import { StopNotice } from './stopping-clients.ts'
import { Closer } from './closer.ts'
import type { HeldLocks } from './several-locks.ts'
import type { CloseOptions, OwnedPeer } from './shutdown.ts'
import type {
  JobStats,
  RepeatedWork,
  SessionWork,
  SupervisedWork,
  Work,
  WorkHealth,
  WorkOptions,
} from './work.ts'

/** The name of the internal task that registers this process as a member. */
const membershipTask = 'member'

/** The result of `App.health()`. */
export interface AppHealth {
  /** True if the session has a valid lease, and no work has the state `failed`. A `problem` does not count. */
  readonly ok: boolean
  /**
   * `opening`: there is no session; another one is being opened. `suspended`: the session may have expired. `closed`:
   * `close()` was called.
   */
  readonly state: 'connected' | 'suspended' | 'opening' | 'closed'
  /** Why the last attempt to open a session failed; `undefined` if it did not. */
  readonly error: unknown
  /**
   * The running tasks, such as those of `lead`. Also lists locks that are stuck, maps and limiters that are full,
   * committed jobs that cannot leave the outbox, and `member` if the others cannot see this process.
   */
  readonly works: readonly WorkHealth[]
  /**
   * With `replica: false`: how the last connection to a replica has run, over TCP or through the database, which is slower.
   * A replica has the routes of its links in `status().peers`.
   */
  readonly route?: 'direct' | 'database' | undefined
}

/** The peer of an app. */
export interface AppPeer<Peer> {
  readonly peer: Peer
  /** Set if `join` opened the peer, in which case `close()` closes it too. */
  readonly owned?: OwnedPeer | undefined
  /** Equal for apps that have joined through the same peer, directory or address. */
  readonly source?: unknown
  /** @internal Returns the relay for direct channels, if the source has one. */
  readonly findRelay?: () => RelayPlace | undefined
  /** @internal Set if the ensemble is in a database, whose transactions can then add jobs. */
  readonly database?: OutboxDatabase | undefined
  /** @internal Where a long backlog then waits. The app closes it. */
  readonly tailTable?: TailTable | undefined
  /** @internal Set for a client of a service. `claimWork` throws if it may not take work on its route. */
  readonly client?: Pick<AppHealth, 'route'> & { claimWork(what: string): void }
}

/**
 * A member of a group of processes. Create it with `join`. It outlives its sessions.
 *
 * `Peer` is the type of `peer`, as in `App<SharedPeer>`.
 */
// With `unknown`, an `App` could not be passed where one with a specific peer type is expected.
// oxlint-disable-next-line typescript/no-explicit-any
export class App<Peer = any> implements AsyncDisposable {
  /** The path that all members have joined. */
  readonly path: string
  /** The name of this process. */
  readonly id: string
  readonly #host: AppPeer<Peer>
  readonly #closer: Closer
  readonly #reconnecting: ReconnectingSession
  readonly #locks: AppLocks
  readonly #tables: Tables
  readonly #localLimiters: LocalLimiters
  readonly #windows = new Windows()
  /** Resolves once the first attempt to register as a member has ended. */
  readonly #registered: Promise<void>
  #maps: AppMaps | undefined
  #topics: Topics | undefined
  #queues: QueueLinks | undefined
  #routers: Routers | undefined
  #directRouter: DirectRouter | undefined
  readonly #claimWork = (what: string): void => this.#host.client?.claimWork(what)

  /** @internal Call `join`. */
  constructor(
    path: string,
    id: string,
    reconnecting: ReconnectingSession,
    details: MemberDetails,
    host: AppPeer<Peer>,
  ) {
    this.#host = host
    this.path = path
    this.id = id
    this.#reconnecting = reconnecting
    this.#locks = new AppLocks(reconnecting, path, this.#queueOptions)
    this.#tables = new Tables(reconnecting)
    reconnecting.drained.onAbort(() => host.tailTable?.close())
    this.#localLimiters = new LocalLimiters(
      reconnecting,
      (name, options) => this.topic(name, options),
      () => this.#findDirectRouter(),
    )
    let onRegistered: () => void
    this.#registered = new Promise((resolve) => (onRegistered = resolve))
    const member = reconnecting.eachSession(membershipTask, async (session, signal) => {
      const group = new Group(session, this.#membersPath, this.#context)
      const { lastSample } = this.#tables.context
      const sentMs = lastSample.localMs
      const membership = await group.join({ name: id, ...details }).finally(onRegistered)
      if (membership.createdMs !== undefined) lastSample.note(membership.createdMs, sentMs)
      try {
        await membership.stay(signal)
      } finally {
        await membership.leave()
      }
    })
    // A stop signal can end the task before its first session.
    void member.ended.then(() => onRegistered())
    const notice = host.peer === undefined ? new StopNotice(reconnecting, path) : undefined
    this.#closer = new Closer(reconnecting, host.owned, () => member.stop(), notice)
  }

  /**
   * The peer that `join` has opened or was given, for probes, metrics and the dashboard; `undefined` if there is none.
   */
  get peer(): Peer {
    return this.#host.peer
  }

  /** Applications may attach a `peer` of their own. That does not change what `close()` closes. */
  set peer(value: Peer) {
    attach(this, 'peer', value)
  }

  /**
   * Aborts when the shutdown begins, before the drain and the grace period. End event streams and WebSockets then.
   * A job or a `once` that has used this signal, and ends after its abort, counts as interrupted.
   */
  get shutdownSignal(): AbortSignal {
    return this.#reconnecting.interruptions.shutdownSignal
  }

  /** Applications may attach a `shutdownSignal` of their own. The app does not use it. */
  set shutdownSignal(value: AbortSignal) {
    attach(this, 'shutdownSignal', value)
  }

  /**
   * Runs `work` in the current session, and again in each later one, until it resolves or is stopped. Errors are
   * retried with backoff. `name` is for errors and `health()`.
   */
  eachSession(name: string, work: SessionWork, options?: WorkOptions): Work {
    checkFunction(work, name)
    checkOptions(options, ['isEndless'], name)
    return this.#eachSession(name, work, options).handle()
  }

  /**
   * @internal Starts work for an adapter. Such work never stops itself, so it needs no `AsyncLocalStorage`, which slows
   * all promises.
   */
  eachSessionOfAdapter(name: string, work: SessionWork): Pick<Work, 'stop'> {
    return this.#eachSession(name, work)
  }

  #eachSession(name: string, work: SessionWork, options?: WorkOptions): RepeatedWork {
    const supervised: SupervisedWork = async (session, signal, supervisor) => {
      const own = link(session.alive)
      const invocation = { name, kind: 'lasting', signal: own, stopping: signal } as const
      const ending = await attempt(supervisor, invocation, () => work(session, own.signal))
      own.release()
      if (ending.state === 'failed') throw ending.error
    }
    return this.#reconnecting.eachSession(name, supervised, { isEndless: options?.isEndless })
  }

  /**
   * Waits for all of these locks, and runs `fn` with them. Calls that list their names in different orders do not
   * deadlock. `call` limits the whole wait.
   */
  lock<T>(
    names: readonly string[],
    fn: (held: HeldLocks) => T | PromiseLike<T>,
    call?: LockCall,
  ): Promise<T>
  /**
   * Waits for the lock `name`, such as `invoice/7`, and runs `fn` with it. Releases the lock after `fn` has settled.
   * Returns what `fn` returns.
   *
   * `fn` must end when its signal aborts: then another member can soon have the lock. `timeoutMs` limits the wait, and
   * `maxRunMs` the function. If the session ends during the wait, the wait continues in the next one.
   *
   * If the session ends while `fn` runs, its writes through this app fail. If `fn` returns although the lock was lost,
   * the call rejects with `LOCK_LOST`, and the error has the `result`.
   */
  lock<T>(name: string, fn: (held: HeldLock) => T | PromiseLike<T>, call?: LockCall): Promise<T>
  /**
   * For wrappers: `Parameters<App['lock']>` takes the last overload. `fn` receives `HeldLock` for one name, and
   * `HeldLocks` for a list.
   */
  lock<T>(
    name: string | readonly string[],
    fn: (held: HeldLock & HeldLocks) => T | PromiseLike<T>,
    call?: LockCall,
  ): Promise<T>
  async lock<T>(
    name: string | readonly string[],
    fn: (held: HeldLock & HeldLocks) => T | PromiseLike<T>,
    call?: LockCall,
  ): Promise<T> {
    return awaited(await this.#locks.lock(name, fn, call)).result
  }

  /**
   * Waits for the lock `name` and returns it, for use without a callback:
   * `await using held = await app.acquire('invoice/7')`. Release it, or leave the block: other processes wait for the
   * release even after the signal has aborted. With `ttlMs`, the lock releases itself.
   */
  async acquire(name: string, call?: AcquireCall): Promise<HeldLock> {
    return awaited(await this.#locks.acquire(this.#locks.named(name), call, 'wait'))
  }

  /**
   * Runs `fn` with the lock `name` if it is free. Returns `undefined` otherwise, and does not run `fn`.
   *
   * Rejects with `TIMEOUT` and the reason if the ensemble does not answer within `timeoutMs`, for example because it
   * has no quorum. Default: 4,000.
   */
  async tryLock<T>(
    name: string,
    fn: (held: HeldLock) => T | PromiseLike<T>,
    call?: LockRunCall,
  ): Promise<Ran<T> | undefined> {
    if (Array.isArray(name)) {
      const message =
        'tryLock() got a list: expected a string; for several locks, call tryLockAll()'
      throw new CoordinationError('BAD_ARGUMENT', message)
    }
    return this.#locks.run(this.#locks.named(name), fn, call, 'try')
  }

  /** Runs `fn` with all of these locks if all are free. Otherwise like `tryLock()`. */
  async tryLockAll<T>(
    names: readonly string[],
    fn: (held: HeldLocks) => T | PromiseLike<T>,
    call?: LockRunCall,
  ): Promise<Ran<T> | undefined> {
    return this.#locks.tryAll([names].flat(), fn, call)
  }

  /** Returns the lock `name` if it is free, as `acquire()` does. Otherwise like `tryLock()`. */
  async tryAcquire(name: string, call?: AcquireCall): Promise<HeldLock | undefined> {
    return this.#locks.acquire(this.#locks.named(name), call, 'try')
  }

  /**
   * Runs `fn` while no member has the lock `name` of `lock()`. Other readers can run at the same time. Otherwise like
   * `lock()`.
   */
  async readLock<T>(
    name: string,
    fn: (held: HeldLock) => T | PromiseLike<T>,
    call?: LockRunCall,
  ): Promise<T> {
    return awaited(await this.#locks.run(this.#locks.named(name, true), fn, call, 'wait')).result
  }

  /** Runs `fn` as a reader if no writer has the lock or waits for it. Otherwise like `tryLock()`. */
  async tryReadLock<T>(
    name: string,
    fn: (held: HeldLock) => T | PromiseLike<T>,
    call?: LockRunCall,
  ): Promise<Ran<T> | undefined> {
    return this.#locks.run(this.#locks.named(name, true), fn, call, 'try')
  }

  /** Runs `fn` with one of the `size` permits of the semaphore `name`. Otherwise like `lock()`. */
  async semaphore<T>(
    name: string,
    size: number,
    fn: (held: HeldLock) => T | PromiseLike<T>,
    call?: LockRunCall,
  ): Promise<T> {
    return awaited(await this.#locks.run(this.#locks.permit(name, size), fn, call, 'wait')).result
  }

  /** Runs `fn` with a permit if one is free. Otherwise like `tryLock()`. */
  async trySemaphore<T>(
    name: string,
    size: number,
    fn: (held: HeldLock) => T | PromiseLike<T>,
    call?: LockRunCall,
  ): Promise<Ran<T> | undefined> {
    return this.#locks.run(this.#locks.permit(name, size), fn, call, 'try')
  }

  /** Returns the holder of the lock `name`, or the first one if readers share it; `undefined` if the lock is free. */
  holder(name: string, options?: ReadOptions): Promise<Contender | undefined> {
    return this.#locks.holder(name, options)
  }

  /** Revokes the lock `name` from its holders, in any process. See `Lock.forceRelease`. */
  forceRelease(name: string, call?: Call): Promise<readonly Contender[]> {
    return this.#locks.forceRelease(name, call)
  }

  /**
   * Runs `fn` in one member at a time: the leader `name`. When `fn` ends or throws, or its process dies, another member
   * runs it. A member whose function has ended backs off before it is a candidate again; the
   * backoff grows up to a minute.
   *
   * A function that returns within a second has only started its work, so its member leads until the signal aborts.
   * One that returns within 30 s leads for as long as its work listens to the signal. Any other return is reported once.
   */
  lead(name: string, fn: (leadership: Leadership) => unknown): Work
  lead(name: string, fn: (leadership: Leadership) => unknown, given?: unknown): Work {
    const path = this.#pathOf('leaders', name)
    const work = `lead ${name}`
    checkFunction(fn, work)
    checkOptions(given, [], work)
    this.#claimWork(work)
    const candidate = new Candidate(work, fn)
    const campaign: SupervisedWork = (session, stopping, supervisor) =>
      candidate.lead(new Election(session, path, this.#queueOptions), supervisor, stopping)
    const task = this.#reconnecting.eachSession(work, campaign, {
      isEndless: true,
      identity: [fn],
      retires: true,
    })
    void task.ended.finally(() => candidate.unbind())
    return task.handle()
  }

  /** Returns the member that is the leader `name`, and what it has published. Returns `undefined` if there is none. */
  async leader(name: string, options?: ReadOptions): Promise<Leader | undefined> {
    const path = this.#pathOf('leaders', name)
    return this.#reconnecting.pacedRead(`leader ${name}`, options, (signal) =>
      inSession(this.#reconnecting, signal, (session) =>
        new Election(session, path, this.#queueOptions).leader({ read: options?.read, signal }),
      ),
    )
  }

  /**
   * Assigns partitions to all members, such as `{ count: 256 }`, and calls `work` for each that this member gets. See
   * `Partitioner.run`. Continues in each new session, until it is stopped.
   */
  partitions<Partition extends number | string = number, Checkpoint = unknown>(
    name: string,
    options: PartitionOptions<Partition>,
    work: PartitionWork<Partition, Checkpoint>,
  ): Work
  partitions<Partition extends number | string, Checkpoint>(
    name: string,
    options: PartitionOptions<Partition>,
    work: PartitionWork<Partition, Checkpoint>,
    given?: unknown,
  ): Work {
    const path = this.#pathOf('partitions', name)
    checkPartitions(options)
    checkFunction(work, `partitions ${name}`)
    checkOptions(given, [], `partitions ${name}`)
    this.#claimWork(`partitions ${name}`)
    const nameOf = (partition: Partition): string => `partition ${String(partition)} of ${name}`
    let partitioner: Partitioner<Partition> | undefined
    const share: SupervisedWork = (session, signal, supervisor) => {
      partitioner = new Partitioner(session, path, { ...options, ...this.#context })
      return partitioner.runFor(supervisor, nameOf, work, signal)
    }
    const problem = (): Problem | undefined => partitioner?.problem
    return this.#reconnecting
      .eachSession(`partitions ${name}`, share, { problem, identity: [work], retires: true })
      .handle()
  }

  /** Returns all processes that have joined and whose sessions live, the oldest first. */
  members(call?: Call): Promise<readonly Member[]> {
    return this.#reconnecting.pacedRead('members()', call, async (signal) => {
      // `join` does not wait for the registration, but the list must have this process.
      await orAborted(this.#registered, signal)
      return this.#group.members({ read: (call as ReadOptions | undefined)?.read, signal })
    })
  }

  /**
   * Returns who joins and who leaves: `for await (const { type, member } of app.memberChanges())`. Begins with a
   * `joined` for each member that is present. Continues in each new session, until the app closes.
   */
  memberChanges(options?: {
    readonly signal?: AbortSignal | undefined
  }): AsyncIterableIterator<MemberChange> {
    return this.#group.changes(options)
  }

  /** Follows the members that have an address, to send requests to them: `(await app.discover()).pick()`. */
  async discover(options: DiscoveryOptions & Call = {}): Promise<Discovery> {
    const { call, own } = splitCall(options, discoveryKeys)
    const limits = remainingLimits(call, this.#context.clock)
    // As in `members()`, the list must have this process.
    await this.#reconnecting.during('discover()', call, (signal) =>
      orAborted(this.#registered, signal),
    )
    return this.#group.discover({ ...own, ...limits() })
  }

  /**
   * Returns a setting that all members share, such as `value('rate', { initial: 10, parse: Number })`. Resolves when
   * `current` is up to date; `signal` and `timeoutMs` limit that wait.
   */
  async value<T>(name: string, options: ValueOptions<T> & Call): Promise<Value<T>> {
    const { call, own } = splitCall(options, valueKeys)
    const value = new Value(this.#reconnecting, this.#pathOf('values', name), {
      onInvalid: (error) => this.#reconnecting.onError(error, `value ${name}`),
      ...this.#context,
      ...own,
    })
    await value.ready(call).catch(async (error: unknown) => {
      await value.close()
      throw error
    })
    return value
  }

  /**
   * Returns a copy of the znodes at and below `path`, a whole path such as `/routes`. It follows their changes, in each
   * new session, until it is closed. Resolves when it has read them; `signal` and `timeoutMs` limit that wait.
   */
  async cache(path: string, options: CacheOptions & Call = {}): Promise<Cache> {
    const { call, own } = splitCall(options, cacheKeys)
    const cache = new Cache(this.#reconnecting, path, { ...this.#context, ...own })
    await cache.ready(call).catch(async (error: unknown) => {
      await cache.close()
      throw error
    })
    return cache
  }

  /** Waits until `size` calls wait at the barrier `name`; then they continue together. See `Barrier.wait`. */
  async barrier(name: string, size: number, call?: Call): Promise<void> {
    const path = this.#pathOf('barriers', name)
    await new Barrier(this.#reconnecting, path, size, this.#queueOptions).wait(call)
  }

  /** Returns a number that all members count up and down. Each `add` is applied once, even across failures. */
  counter(name: string): Counter
  counter(name: string, options?: unknown): Counter {
    checkOptions(options, [], `counter ${name}`)
    return new Counter(this.#reconnecting, this.#pathOf('counters', name), this.#context)
  }

  /**
   * Returns the topic `name`, to publish and subscribe: all subscribers get its messages in one order, each once, or an
   * explicit `gap`.
   */
  topic<T = unknown>(name: string, options?: TopicOptions): Topic<T> {
    const sessions = this.#reconnecting
    const dependencies = { sessions, onError: sessions.onError, ...this.#context }
    this.#topics ??= new Topics(childPath(this.path, 'topics'), dependencies)
    return new Topic(this.#topics, this.#pathOf('topics', name), options)
  }

  /**
   * Returns channels whose messages go straight from replica to replica, and are never stored. They need no quorum, and
   * deliver at most once. Throws `UNIMPLEMENTED` if the app has joined through `zk://` or a function.
   */
  channels<T = unknown>(name: string, options: DirectChannelsOptions): DirectChannels<T>
  /**
   * Returns a channel for each string, such as a user's id: `await app.channels('users').subscribe('ada', listener)`.
   * They share the topic `channels/NAME`, whose retention `options` set.
   */
  channels<T = unknown>(
    name: string,
    options?: TopicOptions & { readonly direct?: false | undefined },
  ): Channels<T>
  channels<T>(
    name: string,
    options?: TopicOptions | DirectChannelsOptions,
  ): Channels<T> | DirectChannels<T> {
    // The topic's own check would accept `channels/undefined`.
    encodeName(name, 'the channels')
    if (isDirect(options)) {
      return new DirectChannels(requireRelay(this.#findDirectRouter(), 'direct channels'), name)
    }
    this.#routers ??= new Routers(this.#reconnecting)
    return new Channels(this.#routers, name, this.topic(topicNameOf(name), retentionIn(options)))
  }

  /**
   * Returns a cache whose values stay in the memory of the members, and out of the log. A read returns the latest value or a
   * miss. Throws `UNIMPLEMENTED` if the app has joined through `zk://` or a function.
   */
  map<T = unknown>(name: string, options: DirectMapOptions): DirectMap<T>
  /**
   * Returns keys with values that all members share, and that can expire:
   * `await app.map('codes').set(user, code, { ttlMs })`.
   */
  map<T = unknown>(
    name: string,
    options?: MapOptions & { readonly direct?: false | undefined },
  ): SharedMap<T>
  map<T>(name: string, options?: MapOptions | DirectMapOptions): SharedMap<T> | DirectMap<T> {
    this.#maps ??= new AppMaps(this.#reconnecting, this.#tables, this.path, () =>
      requireRelay(this.#findDirectRouter(), 'direct maps'),
    )
    return this.#maps.open(name, options)
  }

  /**
   * @internal `map`, for a store: a lost handle refuses its writes only in the handle's scope. With `direct`, the result is
   * a `DirectMap`.
   */
  mapOfStore<T>(name: string, options: MapOptions | undefined): SharedMap<T> {
    const map = this.map<T>(name, options)
    const isDirect = (options as Partial<DirectMapOptions> | undefined)?.direct === true
    this.#reconnecting.bindings.guard.addStore((this.#maps as AppMaps).pathOf(name, isDirect))
    return map
  }

  /**
   * Returns a rate limit for each key, over all members:
   * `await app.limiter('search', { limit: 100, perMs: 60_000 }).take(ip)`. Throws `BAD_OPTION` if this app has used the
   * name with another `perMs`, and `UNIMPLEMENTED` for `exact: false` if it has joined through `zk://` or a function.
   */
  limiter(name: string, options: LimiterOptions): Limiter {
    const limiter = this.#limiter(name, options)
    this.#windows.claim(name, options)
    return limiter
  }

  /** @internal `limiter`, with any number of windows for a name: a framework gives each route its own keys and window. */
  limiterOfAdapter(name: string, options: LimiterOptions): Limiter {
    this.#reconnecting.bindings.guard.addStore(this.#pathOf('limiters', name))
    return this.#limiter(name, options)
  }

  #limiter(name: string, options: LimiterOptions): Limiter {
    return new Limiter(
      this.#tables,
      this.#localLimiters,
      name,
      this.#pathOf('limiters', name),
      options,
    )
  }

  /** Reads the sizes of all topics, maps and limiters of the members, and none of their contents. */
  stores(call?: Call): Promise<readonly StoreState[]> {
    return this.#reconnecting.pacedRead('stores()', call, (signal) => {
      const reading = inSession(this.#reconnecting, signal, async (session) => {
        const found = new FoundStores(session, { signal })
        await found.addGroup(this.path)
        return found.read()
      })
      // Reject with the signal's reason, so that a timeout is reported as `TIMEOUT`. The read would say `ABORTED`.
      return orAborted(reading, signal)
    })
  }

  /** Counts the jobs of this app's queues, and returns those in trouble first. Its cost grows with their backlog. */
  queues(call?: Call): Promise<readonly QueueState[]> {
    return this.#reconnecting.pacedRead('queues()', call, (signal) => {
      const reading = inSession(this.#reconnecting, signal, async (session) => {
        const paths = (await findQueues(session, this.path, { signal })).map(({ path }) => path)
        attachTailTable(session, this.#host.tailTable)
        return countQueues(session, paths, this.#reconnecting.clock.now(), { signal })
      })
      return orAborted(reading, signal)
    })
  }

  /**
   * Runs `fn`, and returns its result once the shared storage has all that `fn` has written or read through this app:
   * `await app.durable(() => invoices.add(1))`. Only `backup` beside volumes or listed members needs this: with other
   * shared storage, every write waits for it. `fn` must await its writes, and is never repeated. If it throws, the call rejects at once.
   *
   * `call` limits the waits for a session and for the shared storage, but not `fn`. If the wait for the shared storage is cancelled, or
   * the session ends, the call rejects with the outcome `unknown`, and undoes nothing.
   */
  durable<T>(fn: () => T | PromiseLike<T>, call?: Call): Promise<T> {
    return runDurable(this.#member, fn, call)
  }

  /**
   * Runs `fn` once for all members: never two at a time, and never again after it has finished. Returns its result in
   * every member; `undefined` if it was skipped. Use it for migrations: the other members wait for the result.
   *
   * If the process of `fn` dies, another member runs it again, unless `call` says otherwise. Rejects with the error of
   * `fn` in the member that ran it; then the next call runs it again. Rejects with `LOCK_LOST` if `fn` returns after
   * another member has taken over.
   *
   * The result can be whatever a map can hold, up to 100,000 characters as JSON. With any other result the run has still
   * finished: its own call rejects, and the others return `undefined`.
   */
  once<T>(
    key: string,
    fn: (owner: Owner) => T | PromiseLike<T>,
    call?: OnceCall,
  ): Promise<T | undefined> {
    return runOnce(this.#member, key, fn, call)
  }

  /** Reads the state of the `once()` call with this key. Returns `undefined` if it never started. */
  onceRecord(key: string, options?: ReadOptions): Promise<OnceRecord | undefined> {
    return readOnce(this.#member, key, options)
  }

  /**
   * Runs `fn` at scheduled times, each of them in one member: `app.schedule('report', '0 3 * * *', fn)`. `when` is an
   * interval, a date or a cron expression. Cron expressions use UTC unless `options` has a time zone. All members need
   * the same schedule.
   *
   * Without `retry`, a scheduled time never runs twice, even if its process dies. Errors of `fn` go to `onError` of
   * `join` and to `health().works`, and so does a time that is overdue or skipped. A member runs nothing if its clock
   * is wrong by more than 30 minutes, and reports that there, too.
   */
  schedule(name: string, when: When | PointInTime, fn: JobFunction, options?: JobOptions): Job {
    this.#claimWork(`schedule ${name}`)
    return beginJob(this.#member, name, withoutDate(when), fn, options)
  }

  /**
   * Returns a handle for the job that any member has given to `schedule` under this name: `await app.job('report').runNow()`.
   * This process does not run it. Until a member has scheduled it, reads find nothing, and changes reject with `NO_NODE`.
   */
  job(name: string): JobHandle
  job(name: string, given?: unknown): JobHandle {
    if (given !== undefined) {
      const message = `job ${name} takes only a name: to run a function at scheduled times, call schedule()`
      throw new CoordinationError('BAD_ARGUMENT', message)
    }
    return jobHandleOf(this.#member, name)
  }

  /**
   * Returns the statistics of each job of `schedule` and each function of `schedules`, for metrics. Sends no request to
   * the ensemble.
   */
  jobStats(): readonly JobStats[] {
    return this.#reconnecting.jobStats
  }

  /**
   * Runs `fn` for schedules that are stored in the ensemble, and that any member can set and delete:
   * `await app.schedules('report', fn).set('acme', '0 6 * * 1')`. The schedules are distributed among the members.
   * Without `fn`, this member runs none.
   */
  schedules<Data = unknown>(
    name: string,
    fn?: PlanFunction<Data>,
    options?: SchedulesOptions,
  ): Schedules<Data> {
    if (fn !== undefined) this.#claimWork(`schedules ${name}`)
    return beginSchedules(
      this.#member,
      { name, path: this.#pathOf('schedules', name) },
      fn,
      options,
    )
  }

  /**
   * Returns a queue of jobs that any member can add, and that each run at least once, in one of the members that work on
   * it: `await app.queue('mails').add(mail)`, and `app.queue('mails').work(({ data }) => send(data))`. Throws
   * `BAD_OPTION` if this app has used the name with other values.
   */
  queue<Data = unknown, Result = unknown, Signals = AnySignals>(
    name: string,
    options?: QueueLimits & QueueDefaults,
  ): Queue<Data, Result, Signals> {
    const sessions = this.#reconnecting
    const path = this.#pathOf('queues', name)
    const { lastSample } = this.#tables.context
    const { database, tailTable } = this.#host
    this.#queues ??= new QueueLinks(
      { sessions, lastSample, onError: sessions.onError, tailTable },
      database && {
        database,
        appPath: this.path,
        pathOf: (queue) => this.#pathOf('queues', queue),
      },
    )
    const queue: unknown = queueOf(sessions, this.#queues.of(name, path), options, this.#claimWork)
    return queue as Queue<Data, Result, Signals>
  }

  /**
   * @internal Lets the grace period cover a job that a framework calls, and that has no signal. Returns `undefined`
   * without calling it once that period has begun.
   */
  async duringGrace<T>(name: string, fn: () => Promise<T>): Promise<T | undefined> {
    const { grace } = this.#reconnecting
    this.#claimWork(name)
    return grace.hasBegun ? undefined : grace.duringRun(name, fn)
  }

  /**
   * @internal Calls back after the grace period of `close()`, while writes are still accepted. The returned function
   * cancels that.
   */
  beforeClosing(callback: () => void): () => void {
    const { beforeClosing } = this.#reconnecting
    beforeClosing.add(callback)
    return () => void beforeClosing.delete(callback)
  }

  /** @internal */
  get storageTrouble(): Session['storageTrouble'] {
    return this.#reconnecting.storageTrouble
  }

  /** @internal */
  get isStarting(): boolean {
    return this.#reconnecting.isStarting
  }

  /** @internal Passes an adapter's error, which no caller can receive, to `onError`. */
  reportError(error: unknown, work: string): void {
    this.#reconnecting.onError(error, work)
  }

  /** Waits until there is a session with a valid lease. */
  async ready(call?: Call): Promise<void> {
    this.#reconnecting.refuseClosed('ready()')
    await housekeeping(() => this.session(call))
  }

  /**
   * Returns the current session, to read and write znodes: `(await app.session()).txn().guard(owner)`. Do not cache it:
   * an expired session is replaced. The app closes it, after all functions have ended. The function of an owner gets the
   * session in which it owns, or an error once that has ended.
   */
  session(call?: Call): Promise<Session> {
    const find = (signal: AbortSignal): Promise<Session> =>
      inSession(this.#reconnecting, signal, async (session) => {
        await certainty(session, signal)
        return session
      })
    return this.#reconnecting.during('session()', call, this.#reconnecting.bound(find))
  }

  /** Returns the state of the session and of all work. */
  health(): AppHealth {
    const { currentSession, openingError: error, isClosing } = this.#reconnecting
    // The membership task is internal, so list it only if it has failed.
    const works = this.#reconnecting.works.filter(
      (one) => one.name !== membershipTask || one.state === 'failed',
    )
    for (const hindered of [...this.#tables.full, ...(this.#queues?.outbox?.obstacles ?? [])])
      works.push({ ...hindered, state: 'running', problem: 'failing' })
    const opened = currentSession?.state === 'connected' || currentSession?.state === 'suspended'
    const state = isClosing ? 'closed' : opened ? currentSession.state : 'opening'
    const ok = state === 'connected' && works.every((work) => work.state !== 'failed')
    const route = this.#host.client?.route
    return { ok, state, error, works, ...(route && { route }) }
  }

  /**
   * Aborts the signals of all functions and handles, waits until they have ended, frees what they owned, and closes the
   * session. With `graceMs`, locks, `once` and runs of jobs may finish first. Calling it again is safe; a call without
   * `graceMs` ends the grace period of an earlier call, unless the app owns its peer.
   *
   * Rejects with `TIMEOUT` if a function still runs after `timeoutMs`. Default: 10,000. Such a function keeps what it
   * owns; the session is closed when it ends. A handle that is not released by then is freed, and reported.
   *
   * After a stop signal, the limits of `closeOnSignals` are the defaults, and the requests of closed HTTP servers finish
   * first.
   *
   * If `join` has opened the peer, this closes it too, and `timeoutMs` limits all of it. Default: 28,000.
   */
  async close(call: CloseOptions = {}): Promise<void> {
    return this.#closer.close(call)
  }

  /** @internal Closes the app and this peer under one deadline. */
  closeWith(peer: OwnedPeer, options: CloseOptions): Promise<void> {
    return this.#closer.closeWith(peer, options)
  }

  /** @internal For stop signals and the adapters of frameworks. */
  closer(): Closer {
    return this.#closer
  }

  /** The same as `close()`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  get #context(): { readonly clock: Clock; readonly entropy: Entropy } {
    return { clock: this.#reconnecting.clock, entropy: this.#reconnecting.entropy }
  }

  get #member(): JobMember {
    return { reconnecting: this.#reconnecting, path: this.path, id: this.id }
  }

  get #queueOptions(): QueueOptions {
    return { id: this.id, ...this.#context }
  }

  get #membersPath(): string {
    return childPath(this.path, 'members')
  }

  get #group(): Group {
    return new Group(this.#reconnecting, this.#membersPath, this.#context)
  }

  #findDirectRouter(): DirectRouter | undefined {
    const relay = this.#directRouter === undefined ? this.#host.findRelay?.() : undefined
    return (this.#directRouter ??= relay && new DirectRouter(this.#reconnecting, relay))
  }

  /** Returns the path of a named recipe, such as `/billing/locks/invoice%2F7`. */
  #pathOf(kind: string, name: string): string {
    return childPath(childPath(this.path, kind), encodeName(name, `one of the ${kind}`))
  }
}

/** Hides an accessor behind an ordinary property. */
function attach(app: App, key: keyof App, value: unknown): void {
  Object.defineProperty(app, key, { value, writable: true, enumerable: true, configurable: true })
}

function awaited<T>(taken: T | undefined): T {
  assert(taken !== undefined, 'a call that waits is never sent away')
  return taken
}
