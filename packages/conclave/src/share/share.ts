/**
 * `share`: one peer for all processes of a machine, for example those that PM2 starts.
 *
 * One process, the *host*, runs the peer; `PeerKeeper` opens it in another process when the host exits. Every process,
 * including the host, reaches the peer through Unix sockets in the data directory.
 */
import {
  shellWord,
  assert,
  CoordinationError,
  defaultCloseMs,
  messageOf,
} from '@conclave/core/internal'
import type { Call, Session } from '@conclave/core'
import type { RelayAccess } from '@conclave/net'
import { assertOwner } from '@conclave/storage'
import {
  checkCall,
  declareMemoryLimit,
  deduplicationKey,
  machineClock,
  onAbort,
  warn,
} from '@conclave/runtime'
import { resolveForOpening } from '../open.ts'
import {
  databaseOf,
  hasDeparture,
  resolveCall,
  type OpenOptions,
  type ReplicaOptions,
  type PeerOptions,
} from '../options/options.ts'
import { clientLimitsOf } from '../options/raised-limits.ts'
import { onWaitOption, type WaitOptions } from '../options/wait-options.ts'
import type { ApplicationPeer } from '../peer/application-peer.ts'
import { assertWanted } from '../peer/backups.ts'
import { splitHandOver, type HandOverOptions } from '../peer/api/hand-over.ts'
import type { QueryResults, Query } from '../peer/monitoring/inspection.ts'
import {
  checkReconfigureOptions,
  type Reconfigured,
  type ReconfigureOptions,
} from '../peer/api/reconfiguration.ts'
import type { Peer } from '../peer/api/peer.ts'
import type { SharedPeer, SharedSessionOptions, SharedStatus } from '../peer/api/shared-peer.ts'
import { closeBudgetOf, closeTimeoutMs, type CloseBudget } from '../peer/close-budget.ts'
import { hostOf, type Host } from '../peer/host.ts'
import { noteSession } from '../peer/ports/sharer-sessions.ts'
import { explainedTimeout, waitReasonsOf } from '../peer/monitoring/wait-reasons.ts'
import { cancelledBefore, cancellationError, onCancelled } from '../platform/cancellation.ts'
import { localRelayAccess } from '../platform/relay-socket.ts'
import { requireSockets } from '../platform/restrictions.ts'
import { WaitReports, type WaitHandler, type WaitReason } from '../platform/wait-reports.ts'
import { ApplicationSession } from '../session/application-session.ts'
import { attempt } from '../session/attempt.ts'
import { openRemoteSession } from '../session/remote/connect.ts'
import { HostRequests } from '../http/host-requests.ts'
import { PeerKeeper } from './peer-keeper.ts'
import { checkSameService } from './same-service.ts'
import { SharedInspection } from './shared-inspection.ts'

/** The function that the program has called. Messages use its words. */
type Caller = 'share' | 'join'

/** Implements `share`. Resolves when `due` does at the latest, and the start then continues in the background. */
export async function shareBy(
  options: OpenOptions | ReplicaOptions,
  due: Promise<void> | undefined,
  caller: Caller,
): Promise<SharedPeer> {
  const resolved = resolveForOpening(options)
  requireSockets()
  declareMemoryLimit(resolved.maxMemoryBytes)
  const { call, dir, id, onWait } = resolved
  const what = caller === 'join' ? 'join()' : `share ${dir}`
  const early = cancelledBefore(call)
  if (early !== undefined) {
    throw cancellationError(early, what, { outcome: 'not-applied', so: 'nothing was opened' })
  }
  await assertOwner(dir, id).catch((error: unknown) => {
    // Ignore file system errors here, because `open` reports them in more detail.
    if (error instanceof CoordinationError) throw error
  })
  const begunMs = machineClock.nowMs()
  let keeper!: PeerKeeper
  const finding = new Promise<void>((resolve, reject: (error: Error) => void) => {
    keeper = new PeerKeeper({ ...options, dir }, dir, machineClock, {
      onFound: () => {
        release?.()
        resolve()
      },
      onRefused: (error) => {
        release?.()
        reject(error as Error)
      },
    })
    const release = onCancelled(call, machineClock, (cancellation) => {
      const so = keeper.failure ?? 'no process has opened the peer yet'
      reject(cancellationError(cancellation, what, { outcome: 'not-applied', so }))
      void keeper.close()
    })
  })
  const peer = new SharedPeerHandle(resolved, keeper, caller)
  const found = finding.then(async () => {
    try {
      if (keeper.place === 'elsewhere') await checkSameService(resolved, begunMs)
      return peer
    } catch (error) {
      await keeper.close()
      throw error
    }
  })
  const reports = new WaitReports(machineClock, () => reasonsOf(keeper, dir))
  if (due === undefined) return reports.during(what, found, onWait)
  const starting = reports.during(what, Promise.race([found, peer.closed]), onWait)
  await Promise.race([starting, due.then(() => peer.followStart(starting))])
  return peer
}

/** Returns why the peer serves no session, as far as this process knows. */
function reasonsOf({ place, peer, failure }: PeerKeeper, dir: string): readonly WaitReason[] {
  if (peer !== undefined) return waitReasonsOf(peer.status())
  if (place === 'elsewhere') {
    const text = `the peer runs in another process, and serves no session; \`conclave status --dir ${shellWord(dir)}\` says why`
    return [{ key: 'hosted elsewhere', text, isGuess: true }]
  }
  const text = `this replica is still starting, which takes longer on a busy machine: it has not opened its directory yet${failure === undefined ? '' : ` (${failure})`}`
  return [{ key: `not opened: ${deduplicationKey(failure ?? '')}`, text }]
}

/** The handle that `share()` returns. It stays valid when the peer moves to another process. */
class SharedPeerHandle implements SharedPeer, Host {
  readonly hostKind = 'shared'
  readonly closed: Promise<undefined>
  readonly #options: PeerOptions
  readonly #keeper: PeerKeeper
  readonly #caller: Caller
  readonly #requests: HostRequests
  readonly #inspection: SharedInspection
  readonly #waitReports: WaitReports
  /** Aborted by `close()`. Pending and later calls reject with its reason. */
  readonly #closed = new AbortController()
  /** The open sessions. Unbounded, because the application decides how many it opens. */
  readonly #sessions = new Set<ApplicationSession>()
  /** Set if the handle was returned before the peer had started. Never rejects. */
  #starting: Promise<unknown> | undefined
  #closing: Promise<void> | undefined
  #settleClosed: () => void = () => undefined

  constructor(options: PeerOptions, keeper: PeerKeeper, caller: Caller) {
    const { id, dir } = options
    const { signal } = this.#closed
    this.#options = options
    this.#keeper = keeper
    this.#caller = caller
    this.#requests = new HostRequests(dir, machineClock, signal, () => keeper.fatal)
    this.#inspection = new SharedInspection(id, this.#requests, keeper, signal)
    this.closed = new Promise((resolve) => {
      this.#settleClosed = () => resolve(undefined)
    })
    this.#waitReports = new WaitReports(machineClock, () => reasonsOf(keeper, dir))
  }

  get id(): number {
    return this.#keeper.peer?.id ?? this.#inspection.id
  }

  get hostedPeer(): Peer | undefined {
    return this.#keeper.peer
  }

  get database(): Host['database'] {
    return databaseOf(this.#options)
  }

  get lacksEnsemble(): boolean {
    return this.#options.lacksEnsemble
  }

  get identity(): string {
    return this.#options.dir
  }

  get relayAccess(): RelayAccess {
    const access = localRelayAccess(this.#options.dir)
    const dial: RelayAccess['dial'] = async (signal) => {
      // The start may yet find that this is the peer of another service.
      await this.#starting
      this.#closed.signal.throwIfAborted()
      this.#keeper.fatal.throwIfAborted()
      return access.dial(signal)
    }
    return { ...access, dial }
  }

  announceStop(): void {
    // A peer in another process keeps its vote.
    hostOf(this.#keeper.peer)?.announceStop()
  }

  /** Withholds sessions until a start that is still in progress has ended. If it fails, closes with its error. */
  followStart(starting: Promise<unknown>): void {
    this.#starting = starting.catch((error: unknown) => {
      this.#closed.abort(error)
      this.#closing ??= this.#keeper
        .close()
        .catch(() => undefined)
        .finally(this.#settleClosed)
      if (this.#options.call.signal?.aborted === true) return
      const message = `the replica in ${this.#options.dir} has failed to start, and stays stopped: ${messageOf(error)}`
      warn('CONCLAVE_PEER_FAILED', message)
    })
  }

  status(): SharedStatus {
    const { place, peer, failure } = this.#keeper
    return { place, peer: peer?.status(), failure }
  }

  /** Waits until the peer grants a session and, with discovery, until it also reports that it is ready. */
  async ready(options?: WaitOptions): Promise<void> {
    const call = { signal: options?.signal, timeoutMs: options?.timeoutMs }
    const session = await this.#openSession('ready()', options)
    await session.close(call)
    if (this.#options.discovery === null) return
    await this.#withWaitReports('ready()', this.#inspection.ready(call), options?.onWait)
  }

  inspect<Q extends Query>(query: Q): Promise<QueryResults[Q['about']]>
  inspect(query: Query): Promise<unknown> {
    return this.#inspection.inspect(query)
  }

  async reconfigure(given: ReconfigureOptions): Promise<Reconfigured> {
    const { signal, timeoutMs, ...body } = checkReconfigureOptions(given, this.#options)
    const call = { signal, timeoutMs }
    return (await this.#requestChange('reconfigure()', '/v1/members', body, call)) as Reconfigured
  }

  async handOver(options?: HandOverOptions): Promise<void> {
    const { to, call } = splitHandOver(options)
    await this.#requestChange('handOver()', '/v1/handover', { to }, resolveCall(call))
  }

  async *backup(given?: Call): AsyncGenerator<Uint8Array, void, undefined> {
    const call = resolveCall(given)
    const what = this.#describeCall('backup()')
    const opening = this.#requests.open({ what, path: '/v1/backup' }, call)
    const response = await this.#withWaitReports('backup()', opening)
    const removers = this.#onAbortOrClose(call.signal, () => response.destroy())
    try {
      yield* response as AsyncIterable<Uint8Array>
    } catch (cause) {
      assertWanted(call, what)
      this.#closed.signal.throwIfAborted()
      const message = `${what} is incomplete, because the peer has closed or failed (${messageOf(cause)}): call again`
      throw new CoordinationError('PEER_CLOSED', message, { outcome: 'not-applied', cause })
    } finally {
      for (const removeListener of removers) removeListener()
    }
  }

  #requestChange(name: string, path: string, change: object, call: Call): Promise<unknown> {
    // Pass the timeout on, so that the peer gives up too. JSON cannot represent `Infinity`.
    const body = { ...change, timeoutMs: call.timeoutMs === Infinity ? undefined : call.timeoutMs }
    const asked = { what: this.#describeCall(name), path, body, isChange: true }
    return this.#withWaitReports(name, this.#requests.json(asked, call))
  }

  /** Waits for a promise, and tells `onWait` why if that takes long. */
  #withWaitReports<T>(name: string, waiting: Promise<T>, onWait?: WaitHandler): Promise<T> {
    return this.#waitReports.during(
      this.#describeCall(name),
      waiting,
      onWait ?? this.#options.onWait,
    )
  }

  #describeCall(call: string): string {
    // An app opens its sessions by itself.
    return this.#caller === 'join' && call === 'session()' ? 'the app' : `${call} of ${this.#name}`
  }

  /** The name for messages. With discovery, a peer has no server id until it has joined. */
  get #name(): string {
    if (this.#caller === 'join') return 'this replica'
    return this.id === 0 ? 'the shared peer' : `the shared peer ${String(this.id)}`
  }

  /** Calls `stop` when `signal` aborts or `close()` is called. Returns functions that remove the listeners. */
  #onAbortOrClose(
    signal: AbortSignal | undefined,
    stop: (reason: unknown) => void,
  ): (() => void)[] {
    const signals = [this.#closed.signal, signal].filter((one) => one !== undefined)
    for (const one of signals) if (one.aborted) stop(one.reason)
    return signals.map((one) => onAbort(one, () => stop(one.reason)))
  }

  session(options?: SharedSessionOptions): Promise<Session> {
    return this.#openSession('session()', options)
  }

  async #openSession(name: string, options: SharedSessionOptions | undefined): Promise<Session> {
    this.#closed.signal.throwIfAborted()
    const onWait = onWaitOption(options?.onWait)
    const session = await this.#withWaitReports(name, this.#connect(options), onWait)
    assert(session instanceof ApplicationSession, 'connect() returns a session of this package')
    // A granted session proves that the peer is ready, except with discovery, where it serves sessions earlier.
    if (this.#options.discovery === null) this.#inspection.wasReady = true
    // Record this process as the session's owner, so that the peer can close the session if the process is killed.
    const noted = noteSession(this.#options.dir, session.id)
    session.alive.addEventListener('abort', () => void noted.then((remove) => remove()))
    await noted
    // The start may yet find that this is the peer of another service.
    await this.#starting
    if (this.#closing !== undefined) {
      await session.close()
      this.#closed.signal.throwIfAborted()
    }
    if (!session.alive.aborted) this.#sessions.add(session)
    session.alive.addEventListener('abort', () => this.#sessions.delete(session))
    return session
  }

  async #connect(options: SharedSessionOptions | undefined): Promise<Session> {
    checkCall({ ...options })
    const either = new AbortController()
    const { fatal } = this.#keeper
    fatal.throwIfAborted()
    const removers = this.#onAbortOrClose(options?.signal, (reason) => either.abort(reason))
    removers.push(onAbort(fatal, () => either.abort()))
    try {
      // Use the socket even in the hosting process, so that its sessions also survive a move of the peer.
      const nearby = () => (this.#keeper.peer as ApplicationPeer | undefined)?.readHost
      const given = {
        ...options,
        signal: either.signal,
        maxFrameBytes: clientLimitsOf(this.#options.limits).maxFrameBytes,
        // `#withWaitReports` already gives the peer's reasons for the wait, which say more than the socket's.
        onWait: () => undefined,
      }
      return await openRemoteSession(`unix:${this.#options.dir}:/`, given, { nearby })
    } catch (error) {
      this.#closed.signal.throwIfAborted()
      fatal.throwIfAborted()
      throw await explainedTimeout(error, machineClock, async () =>
        this.#keeper.peer === undefined
          ? reasonsOf(this.#keeper, this.#options.dir)
          : waitReasonsOf(await this.inspect({ about: 'status' })),
      )
    } finally {
      for (const removeListener of removers) removeListener()
    }
  }

  close(call?: Call): Promise<void> {
    return attempt(() => {
      this.#closing ??= this.#close(this.#checkedClose(call)).finally(this.#settleClosed)
      const message = `${this.#name} is closed in this process: call ${this.#caller}() again`
      this.#closed.abort(new CoordinationError('PEER_CLOSED', message))
      return this.#closing
    })
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /** Validates the options of `close()` before anything is closed, and returns its time budget. */
  #checkedClose(given: Call | undefined): CloseBudget {
    const defaultMs = Math.max(closeTimeoutMs(this.#options), defaultCloseMs)
    return closeBudgetOf(given, defaultMs, machineClock)
  }

  async #close(budget: CloseBudget): Promise<void> {
    const { signal } = budget
    // Close the sessions while the peer still runs. If it is already gone, they expire.
    const closing = Array.from(this.#sessions, (session) => {
      const close = (): Promise<void> => session.close({ signal, timeoutMs: budget.stepMs })
      // A callback can keep its session open, and the next host would keep it alive for ever. So force the close after
      // one session timeout.
      const expire = (): void => void close().catch(() => undefined)
      onAbort(session.alive, machineClock.after(session.timeoutMs, expire))
      return session.backend.life.closeWithPeer(close, budget.stepMs)
    })
    await Promise.allSettled(closing)
    // The last process to close must host the peer, in order to take it out of the ensemble, or to close its backup.
    if (hasDeparture(this.#options)) await this.#keeper.inherit(budget.stepMs, signal)
    await this.#keeper.close(budget)
  }
}
