/** `share`: one peer for all processes of a machine, for example those that PM2 starts. */
import { CoordinationError } from '@conclave/core/internal'
import type { Bytes, Call, Session } from '@conclave/core'
import { assertOwner } from '@conclave/storage'
import { checkCall, onAbort, systemClock } from '@conclave/runtime'
import { warningIfAlone } from '../../open.ts'
import {
  resolveOptions,
  type OpenOptions,
  type ReplicaOptions,
  type PeerOptions,
} from '../../options/options.ts'
import { clientLimitsOf } from '../../options/raised-limits.ts'
import { onWaitOption, type WaitOptions } from '../../options/wait-options.ts'
import type { Status } from '../peer.ts'
import { waitReasonsOf } from '../wait-reasons.ts'
import { cancelledBefore, cancellationError, onCancelled } from '../../platform/cancellation.ts'
import { WaitReports, type WaitHandler, type WaitReason } from '../../platform/wait-reports.ts'
import { connect } from '../../session/remote/connect.ts'
import { PeerKeeper, type PeerPlace } from './peer-keeper.ts'

/** Options of a session on a shared peer. */
export interface SharedSessionOptions extends WaitOptions {
  /** Time without a heartbeat until the session expires, in ms. Default: 10,000. */
  readonly sessionTimeoutMs?: number | undefined
  /** Identities of the session, for ACLs that name them. Default: none. */
  readonly auth?:
    | readonly {
        /** The scheme, such as `digest`. */
        readonly scheme: string
        /** The credentials; for `digest`, `user:password`. */
        readonly proof: Bytes
      }[]
    | undefined
}

/** What one process knows of a shared peer. */
export interface SharedStatus {
  /**
   * Where the peer runs. `here`: in this process. `elsewhere`: in another one of this machine. `nowhere`: in none that
   * can be reached; one of them is about to open it.
   */
  readonly place: PeerPlace
  /** The status of the peer, if it runs in this process. */
  readonly peer: Status | undefined
  /** Why the peer could not be reached or opened the last time; `undefined` if it could. */
  readonly failure: string | undefined
}

/** A peer that several processes of this machine share. Open it with `share`. */
export interface SharedPeer extends AsyncDisposable {
  /** The id of the peer. With discovery, only the process that runs it knows that; in the others it is 0. */
  readonly id: number
  /** Returns where the peer runs. */
  status(): SharedStatus
  /** Waits until the peer serves sessions. In the process that runs it, also until it is `ready()`. */
  ready(call?: WaitOptions): Promise<void>
  /**
   * Opens a session. It lives on when another process takes over the peer, and ends with `close()`. It has no `peek()`,
   * in any process.
   */
  session(options?: SharedSessionOptions): Promise<Session>
  /** Closes the sessions of this process, and the peer if it runs here. Another process opens it then. */
  close(call?: Call): Promise<void>
  /** Calls `close()`, at the end of a block with `await using`. */
  [Symbol.asyncDispose](): PromiseLike<void>
}

/**
 * Uses one peer in all processes of this machine that call it with the same `dir`. The first one opens the peer, as
 * `open` does. If its process ends, another one opens the peer, and the sessions of the others go on.
 *
 * Give the same options in each process. Resolves when the peer runs in any of them. Waits for that without a limit,
 * unless `timeoutMs` or `signal` is given; after 5 s, `onWait` says why. Rejects like `open`, but not because another process uses the directory.
 */
export async function share(options: OpenOptions | ReplicaOptions): Promise<SharedPeer> {
  const resolved = resolveOptions(options)
  const { call, dir, id, onWait } = resolved
  const what = `share ${dir}`
  const early = cancelledBefore(call)
  if (early !== undefined) {
    throw cancellationError(early, what, { outcome: 'not-applied', so: 'nothing was opened' })
  }
  await assertOwner(dir, id).catch((error: unknown) => {
    // Other errors concern the directory itself: `open` says more about them.
    if (error instanceof CoordinationError) throw error
  })
  let keeper: PeerKeeper
  const finding = new Promise<SharedPeer>((resolve, reject: (error: Error) => void) => {
    keeper = new PeerKeeper({ ...options, dir }, dir, systemClock, {
      onFound: () => {
        release?.()
        resolve(new KeptPeer(resolved, keeper))
      },
      onRefused: (error) => {
        release?.()
        reject(error as Error)
      },
    })
    const release = onCancelled(call, systemClock, (cancellation) => {
      const so = keeper.failure ?? 'no process has opened the peer yet'
      reject(cancellationError(cancellation, what, { outcome: 'not-applied', so }))
      void keeper.close()
    })
  })
  const found = finding.then(warningIfAlone(options))
  return new WaitReports(systemClock, () => reasonsOf(keeper, dir)).during(what, found, onWait)
}

/** Returns why the peer serves no session, as far as this process knows. */
function reasonsOf({ place, peer, failure }: PeerKeeper, dir: string): readonly WaitReason[] {
  if (peer !== undefined) return waitReasonsOf(peer.status())
  const text =
    place === 'elsewhere'
      ? `the peer runs in another process, and serves no session; \`conclave status --dir ${dir}\` says why`
      : `no process has opened the peer yet${failure === undefined ? '' : `: ${failure}`}`
  return [{ key: text.replace(/\d+/g, ''), text }]
}

class KeptPeer implements SharedPeer {
  readonly #listedId: number
  readonly #dir: string
  readonly #keeper: PeerKeeper
  readonly #maxFrameBytes: number
  readonly #onWait: WaitHandler | null
  readonly #waitReports: WaitReports
  /** Aborts when `close()` is called. Sessions that are being opened then stop waiting. */
  readonly #closed = new AbortController()
  /** Its open sessions. The application decides how many it opens. */
  readonly #sessions = new Set<Session>()
  #closing: Promise<void> | undefined

  constructor({ id, dir, limits, onWait }: PeerOptions, keeper: PeerKeeper) {
    this.#listedId = id
    this.#dir = dir
    this.#keeper = keeper
    this.#maxFrameBytes = clientLimitsOf(limits).maxFrameBytes
    this.#onWait = onWait
    this.#waitReports = new WaitReports(systemClock, () => reasonsOf(keeper, dir))
  }

  get id(): number {
    return this.#keeper.peer?.id ?? this.#listedId
  }

  status(): SharedStatus {
    const { place, peer, failure } = this.#keeper
    return { place, peer: peer?.status(), failure }
  }

  async ready(options?: WaitOptions): Promise<void> {
    const session = await this.#open('ready()', options)
    await session.close({ signal: options?.signal, timeoutMs: options?.timeoutMs })
    if (this.#listedId === 0) await this.#keeper.peer?.ready(options)
  }

  session(options?: SharedSessionOptions): Promise<Session> {
    return this.#open('session()', options)
  }

  async #open(name: string, options: SharedSessionOptions | undefined): Promise<Session> {
    this.#refuseClosed()
    const onWait = onWaitOption(options?.onWait) ?? this.#onWait
    const what = `${name} of the shared peer ${String(this.id)}`
    const session = await this.#waitReports.during(what, this.#connect(options), onWait)
    if (this.#closing !== undefined) {
      await session.close()
      this.#refuseClosed()
    }
    this.#sessions.add(session)
    session.alive.addEventListener('abort', () => this.#sessions.delete(session))
    return session
  }

  async #connect(options: SharedSessionOptions | undefined): Promise<Session> {
    checkCall({ ...options })
    const either = new AbortController()
    const signals = [this.#closed.signal, options?.signal].filter((one) => one !== undefined)
    const forgets = signals.map((signal) => onAbort(signal, () => either.abort(signal.reason)))
    if (options?.signal?.aborted === true) either.abort(options.signal.reason)
    try {
      // The same in the process of the peer: then its sessions, too, live on when another process takes over.
      return await connect(`unix:${this.#dir}:/`, {
        ...options,
        signal: either.signal,
        maxFrameBytes: this.#maxFrameBytes,
        // The reasons of the peer say more than those of its socket.
        onWait: () => undefined,
      })
    } catch (error) {
      this.#refuseClosed()
      throw error
    } finally {
      for (const forget of forgets) forget()
    }
  }

  close(call?: Call): Promise<void> {
    this.#closing ??= this.#close(call)
    this.#closed.abort()
    return this.#closing
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #close(call: Call | undefined): Promise<void> {
    // While the peer is still there. If it is not, they expire.
    await Promise.allSettled([...this.#sessions].map((session) => session.close(call)))
    await this.#keeper.close(call)
  }

  #refuseClosed(): void {
    if (this.#closing === undefined) return
    const message = `the shared peer ${String(this.id)} is closed in this process: call share() again`
    throw new CoordinationError('PEER_CLOSED', message)
  }
}
