/**
 * A session on servers that speak ZooKeeper's protocol: Apache ZooKeeper, or the ports of our own peers. It carries out
 * the calls of an `ApplicationSession` with the same errors and results as a session in this process. The client in
 * `@conclave/zookeeper` finds servers and keeps the session alive. docs/internals/zookeeper-parity.md lists the
 * guarantees that this protocol cannot provide.
 *
 * Invariants: C1 a write that fails says whether it was applied; S8 past its deadline the session is `suspended`; W4 a
 * change is delivered before anything that shows it.
 */
import {
  CoordinationError,
  leaseFraction,
  messageOf,
  type Limits,
  type StorageTrouble,
} from '@conclave/core/internal'
import type { Call, Depth, ReadOptions, Scan, SessionId, Watch } from '@conclave/core'
import { sessionIdText, type Chroot, type Client, type SessionEnding } from '@conclave/zookeeper'
import { nextMicrotask, type Clock } from '@conclave/runtime'
import { checkPath } from '../../options/call-arguments.ts'
import type { CheckedWatch } from '../../options/watch-options.ts'
import type { CallAnswers, SessionBackend, SessionCall } from '../session-backend.ts'
import { closedByApplication, endingFor, sessionEnd } from '../session-end.ts'
import { SessionLife } from '../session-life.ts'
import { SessionSaves } from '../session-saves.ts'
import { SessionUnorderedReads } from '../unordered-reads.ts'
import { InOrder } from './in-order.ts'
import { RemoteCalls } from './remote-calls.ts'
import { RemoteCredentials } from './remote-credentials.ts'
import { RemoteLockLine } from './remote-lock-line.ts'
import { RemoteQuotas } from './remote-quotas.ts'
import { RemoteReadSource, type NearbyHost } from './remote-read-source.ts'
import { RemoteReads } from './remote-reads.ts'
import { RemoteSaves } from './remote-saves.ts'
import { RemoteScans } from './remote-scans.ts'
import { RemoteWatches } from './remote-watches.ts'
import { RemoteWrites } from './remote-writes.ts'

export interface RemoteSessionOptions {
  readonly clock: Clock
  readonly limits: Limits
  readonly maxFrameBytes: number
  readonly chroot: Chroot
  /** See `ConnectOptions`. */
  readonly graceMs?: number
  readonly nearby?: NearbyHost | undefined
}

/** Caps `graceMs` at this share of the session timeout. Otherwise the lease would often end between two heartbeats. */
const maxGraceShare = 1 / 5

export class RemoteSession implements SessionBackend {
  readonly id: SessionId
  readonly readOnly = false
  readonly limits: Limits
  readonly life: SessionLife
  readonly unordered: SessionUnorderedReads
  readonly locks: RemoteLockLine
  readonly #client: Client
  readonly #nearby: NearbyHost | undefined
  readonly #clock: Clock
  readonly #proofs: RemoteCredentials
  readonly #reads: RemoteReads
  readonly #writes: RemoteWrites
  readonly #quotas: RemoteQuotas
  readonly #saves: SessionSaves
  readonly #scans: RemoteScans
  readonly #watches: RemoteWatches
  readonly #ended: Promise<void>
  #onEnded: () => void = () => undefined

  /** Takes over a session that the ensemble has just granted to this client. */
  constructor(client: Client, options: RemoteSessionOptions) {
    const { clock, limits, maxFrameBytes, chroot, graceMs = 0 } = options
    const marginMs = (): number => Math.min(graceMs, maxGraceShare * client.timeoutMs)
    const deadlineMs = (): number => client.deadlineMs - marginMs()
    this.#client = client
    this.#clock = clock
    // The server has its own limit for data. Here, only the size of the request counts.
    this.limits = { ...limits, maxDataBytes: Math.max(limits.maxDataBytes, maxFrameBytes) }
    this.#nearby = options.nearby
    this.id = sessionIdText(client.sessionId)
    this.life = new SessionLife(
      {
        clock,
        deadlineMs,
        afterDelivery: nextMicrotask,
        storageTrouble: () => this.storageTrouble,
      },
      `session ${this.id}`,
    )
    const order = new InOrder(() => client.lastZxid)
    const calls = new RemoteCalls(client, this.life, order, { clock, limits, maxFrameBytes })
    this.#proofs = new RemoteCredentials(client, this.life, calls)
    this.#reads = new RemoteReads(calls, chroot)
    this.#writes = new RemoteWrites(calls, chroot)
    this.#quotas = new RemoteQuotas(calls, chroot)
    this.#saves = new SessionSaves(new RemoteSaves(client, calls), this.life, clock)
    this.unordered = new SessionUnorderedReads(
      new RemoteReadSource(client, chroot, this.life, options.nearby),
    )
    this.#scans = new RemoteScans(client, calls, this.#reads, this.life, chroot)
    this.#watches = new RemoteWatches(client, calls, this.life, order, chroot)
    this.locks = new RemoteLockLine({
      client,
      order,
      clock,
      root: chroot.prefix,
      leaseMs: () => leaseFraction * client.timeoutMs - marginMs(),
      sync: () => this.#reads.sync(undefined),
      expire: (message) => this.life.expire(message, () => this.#close(undefined)),
    })
    this.#ended = new Promise((resolve) => {
      this.#onEnded = resolve
    })
  }

  /** The timeout that the current server has granted. */
  get timeoutMs(): number {
    return this.#client.timeoutMs
  }

  get runsBatches(): boolean {
    return this.#client.isAtPeer
  }

  get commonVersion(): number | undefined {
    return this.#client.commonVersion
  }

  learnCommonVersion(): Promise<void> {
    return this.#client.learnCommonVersion()
  }

  get storageTrouble(): StorageTrouble | undefined {
    // A peer in this process knows it a heartbeat sooner.
    return (this.#nearby?.() ?? this.#client).storageTrouble
  }

  /** Always misses, because a remote session has no local copy of the tree. */
  known(): undefined {
    return undefined
  }

  peek(path: string): never {
    checkPath(path, this.limits)
    const message = `peek ${path} failed: a session over the wire has no copy of the tree; use get or find, or a session that a peer hosts`
    throw new CoordinationError('UNIMPLEMENTED', message, { path })
  }

  perform<C extends SessionCall>(
    call: C,
    options: ReadOptions | undefined,
  ): Promise<CallAnswers[C['type']]>
  perform(call: SessionCall, options: ReadOptions | undefined): Promise<unknown> {
    switch (call.type) {
      case 'get':
        return this.#reads.get(call.path, options)
      case 'find':
        return this.#reads.find(call.path, options)
      case 'findAll':
        return this.#reads.findAll(call.paths ?? [], options)
      case 'exists':
        return this.#reads.exists(call.path, options)
      case 'children':
        return this.#reads.children(call.path, options)
      case 'countDescendants':
        return this.#reads.countDescendants(call.path, options)
      case 'getAcl':
        return this.#reads.acl(call.path, options)
      case 'ephemerals':
        return this.#reads.ephemerals(call.path, options)
      case 'sync':
        return this.#reads.sync(options)
      case 'reached':
        return this.#reads.reached(call.zxid, options, () => this.#client.lastZxid)
      case 'saved':
        return this.#saves.wait(call, options)
      case 'getQuota':
        return this.#quotas.get(call.path, options)
      case 'setQuota':
        return this.#quotas.set(call.path, call.limits, options)
      case 'authenticate':
        return this.#proofs.prove(call.scheme, call.proof, options)
      case 'close-session':
        return this.life.close(() => this.#close(options))
      default:
        return this.#writes.perform(call, options)
    }
  }

  scan(path: string, depth: Depth, options: ReadOptions): Scan {
    return this.#scans.scan(path, depth, options)
  }

  watch(path: string, options: CheckedWatch): Watch {
    return this.#watches.begin(path, options)
  }

  /** Checks the session's deadline. Called periodically by the client. */
  onTime(): void {
    this.life.onTime()
  }

  /** The client calls this when the session is over. */
  onEnding(ending: SessionEnding): void {
    this.life.end(...lifeEnding(ending, this.timeoutMs))
    this.#watches.endAll((path) => this.life.errorFor(`watch ${path}`))
    this.#onEnded()
  }

  #close(call: Call | undefined): Promise<void> {
    this.#client.close()
    // End the session locally before the reply arrives, because other processes may take over its locks by then.
    this.life.end(...closedByApplication)
    this.#watches.endAll()
    const bounds = { signal: call?.signal, timeoutMs: call?.timeoutMs ?? this.timeoutMs }
    const closed = sessionEnd(this.#ended, `close session ${this.id}`, bounds, this.#clock)
    // Keep trying to send the close after the caller has stopped waiting, until the session would have expired anyway.
    const maxWaitMs = Math.max(bounds.timeoutMs, this.timeoutMs)
    const cancel = this.#clock.after(maxWaitMs, () => this.#client.end({ reason: 'closed' }))
    void this.#ended.then(cancel)
    return closed
  }
}

function lifeEnding(ending: SessionEnding, timeoutMs: number): Parameters<SessionLife['end']> {
  switch (ending.reason) {
    case 'expired':
    case 'closed':
      return endingFor(ending.reason, timeoutMs)
    case 'silent': {
      const message = `no server has answered for longer than any keeps the session, which has a timeout of ${String(timeoutMs)} ms; open a new one`
      return ['expired', { code: 'SESSION_EXPIRED', message }]
    }
    case 'refused': {
      const message = `the server refuses the credentials of the session; correct them, and open a new one (${messageOf(ending.cause)})`
      return ['closed', { code: 'SESSION_CLOSED', message, cause: ending.cause }]
    }
    case 'defect': {
      const message = 'something is wrong with the client; open a new one, and report the cause'
      return ['closed', { code: 'SESSION_CLOSED', message, cause: ending.cause }]
    }
  }
}
