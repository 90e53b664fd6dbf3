/** The public types of a peer that the processes of one machine share. share/share.ts implements them. */
import type { Bytes, Call, Session } from '@conclave/core'
import type { WaitOptions } from '../../options/wait-options.ts'
import type { HandOverOptions } from './hand-over.ts'
import type { Status } from './peer.ts'
import type { Reconfigured, ReconfigureOptions } from './reconfiguration.ts'

/** Where the peer runs: in this process, in another one of this machine, or in none that can be reached. */
export type PeerPlace = 'here' | 'elsewhere' | 'nowhere'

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
   * Where the peer runs. `here`: in this process. `elsewhere`: in another one of this machine. `nowhere`: in no process
   * that can be reached; one of the sharing processes is about to open the peer.
   */
  readonly place: PeerPlace
  /** The status of the peer, if it runs in this process. */
  readonly peer: Status | undefined
  /** Why the peer could not be reached or opened the last time; `undefined` if it could. */
  readonly failure: string | undefined
}

/** A peer that several processes of this machine share. Open it with `share`. */
export interface SharedPeer extends AsyncDisposable {
  /** The id of the peer. With discovery it can be 0 until `ready()` has resolved. */
  readonly id: number
  /**
   * Resolves when `close()` has finished in this process. Never rejects. A failed peer is reopened, with a warning.
   * After a permanent error such as `CONFIG_MISMATCH`, calls reject with that error and `/livez` fails.
   */
  readonly closed: Promise<undefined>
  /** Returns where the peer runs. */
  status(): SharedStatus
  /** Waits until the peer is `ready()` and serves sessions. */
  ready(call?: WaitOptions): Promise<void>
  /**
   * Opens a session. It survives when another process takes over the peer, and ends with `close()`. It does not support
   * `peek()`.
   */
  session(options?: SharedSessionOptions): Promise<Session>
  /**
   * Changes the members, like `Peer.reconfigure`. If the process of the peer ends during the call, it rejects with
   * `PEER_CLOSED` and the outcome `unknown`.
   */
  reconfigure(options: ReconfigureOptions): Promise<Reconfigured>
  /** Lets the peer of another machine lead, like `Peer.handOver`. The peer stays in its process. */
  handOver(options?: HandOverOptions): Promise<void>
  /**
   * Yields a backup, like `Peer.backup`. If the process of the peer ends after the first bytes, it rejects with
   * `PEER_CLOSED`.
   */
  backup(call?: Call): AsyncIterable<Uint8Array>
  /** Closes the sessions of this process, and the peer if it runs here. Another process opens it then. */
  close(call?: Call): Promise<void>
  /** Calls `close()`, at the end of a block with `await using`. */
  [Symbol.asyncDispose](): PromiseLike<void>
}
