/** Wraps a peer of a test ensemble. Lets virtual time pass while its calls wait. */
import type { Call, CoordinationError, Session, Zxid } from '@conclave/core'
import type { RelayAccess } from '@conclave/net'
import type { Clock } from '@conclave/runtime'
import type {
  HandOverOptions,
  Peer,
  PeerEvents,
  Reconfigured,
  ReconfigureOptions,
  Role,
  SessionOptions,
  Status,
  WaitOptions,
} from 'conclave'
import {
  ApplicationSession,
  wrapChunkWaits,
  type ApplicationPeer,
  type BackupChunks,
  type Host,
  type Query,
  type QueryResults,
} from 'conclave/internal-engine'
import { RecordedSession } from './recorded-session.ts'
import type { Recorder } from './recorder.ts'
import type { VirtualTime } from './virtual-time.ts'

export class TestPeer implements Peer, Host {
  readonly closed: Promise<CoordinationError | undefined>
  readonly hostKind = 'simulated'
  readonly lacksEnsemble = true
  readonly relayAccess: RelayAccess
  readonly #peer: ApplicationPeer
  readonly #time: VirtualTime
  readonly #recorder: Recorder

  /** `appClock` continues while the peer is paused, and after it has stopped. */
  constructor(peer: ApplicationPeer, time: VirtualTime, recorder: Recorder, appClock: Clock) {
    this.relayAccess = {
      ...peer.relayAccess,
      clock: appClock,
      during: (promise) => this.#awaited('a call of direct channels', promise, undefined),
    }
    this.closed = peer.closed
    this.#peer = peer
    this.#time = time
    this.#recorder = recorder
  }

  get id(): number {
    return this.#peer.id
  }

  get role(): Role {
    return this.#peer.role
  }

  get lastApplied(): Zxid {
    return this.#peer.lastApplied
  }

  get identity(): unknown {
    return this
  }

  get hostedPeer(): Peer {
    return this
  }

  announceStop(): void {
    // A test decides when a vote moves, by closing or crashing the peer.
  }

  ready(call?: WaitOptions): Promise<void> {
    return this.#awaited('ready()', this.#peer.ready(call), call)
  }

  status(): Status {
    return this.#peer.status()
  }

  inspect<Q extends Query>(query: Q): Promise<QueryResults[Q['about']]> {
    return this.#peer.inspect(query)
  }

  async session(options?: SessionOptions): Promise<Session> {
    const session = await this.#awaited('session()', this.#peer.openSession(options), options)
    return new ApplicationSession(new RecordedSession(session, this, this.#time, this.#recorder))
  }

  reconfigure(options: ReconfigureOptions): Promise<Reconfigured> {
    return this.#awaited('reconfigure()', this.#peer.reconfigure(options), options)
  }

  backup(call?: Call): BackupChunks {
    return wrapChunkWaits(this.#peer.backup(call), (next) => this.#awaited('backup()', next, call))
  }

  renewCertificates(renewed: Parameters<Peer['renewCertificates']>[0]): void {
    this.#peer.renewCertificates(renewed)
  }

  handOver(options?: HandOverOptions): Promise<void> {
    return this.#awaited('handOver()', this.#peer.handOver(options), options)
  }

  close(call?: Call): Promise<void> {
    return this.#awaited('close()', this.#peer.close(call), call)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  on<E extends keyof PeerEvents>(event: E, listener: (...args: PeerEvents[E]) => void): this {
    this.#peer.on(event, listener)
    return this
  }

  once<E extends keyof PeerEvents>(event: E, listener: (...args: PeerEvents[E]) => void): this {
    this.#peer.once(event, listener)
    return this
  }

  off<E extends keyof PeerEvents>(event: E, listener: (...args: PeerEvents[E]) => void): this {
    this.#peer.off(event, listener)
    return this
  }

  #awaited<T>(name: string, promise: Promise<T>, call: Call | undefined): Promise<T> {
    return this.#time.whileAwaited(`${name} of peer ${this.id}`, promise, call)
  }
}
