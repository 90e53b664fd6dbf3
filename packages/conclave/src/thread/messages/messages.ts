/**
 * The messages between the application's thread and the peer's thread. `postMessage` can clone all of them;
 * errors are packed (packed-errors.ts). Each thread sends its messages as one packet per turn of its loop.
 */
import type {
  CallId,
  Delivery,
  Effect,
  Identity,
  MemberAddress,
  ScannedZnode,
  SessionEvent,
  SessionId,
  WatchEvent,
  Zxid,
  StorageTrouble,
} from '@conclave/core/internal'
import type { Change, Depth, ReadResult } from '@conclave/core'
import type { ExitClose } from '../../stopping/process-exit.ts'
import type { DatabaseLogin } from '../../archive/url/database-password.ts'
import type { StateRead } from '../../session/local/applied-state.ts'
import type { Query } from '../../peer/monitoring/inspection.ts'
import type { PeerEvents, Status } from '../../peer/api/peer.ts'
import type { PackedError } from './packed-errors.ts'

/**
 * A request that is answered later. Its abort signal cannot be sent; `cancel` is sent when it
 * aborts.
 */
export type WorkerRequest =
  | { readonly type: 'ready'; readonly timeoutMs: number | undefined }
  | {
      readonly type: 'handOver'
      readonly to: number | undefined
      readonly timeoutMs: number | undefined
    }
  | { readonly type: 'reconfigure'; readonly options: unknown }
  | { readonly type: 'close'; readonly withinMs: number; readonly overtimeMs: number }
  | { readonly type: 'save'; readonly upTo: Zxid; readonly waits: boolean }
  | { readonly type: 'announceStop' }
  | { readonly type: 'inspect'; readonly query: Query }
  /** Asks for the next bytes of a backup, and begins it with the first request. */
  | { readonly type: 'backup'; readonly backup: number; readonly timeoutMs: number | undefined }
  | { readonly type: 'end-backup'; readonly backup: number }
  | { readonly type: 'read'; readonly read: StateRead; readonly identities: readonly Identity[] }

/** A request that blocks the application's thread until the answer is there. */
export type UrgentRequest =
  | Extract<WorkerRequest, { readonly type: 'read' }>
  | { readonly type: 'status' }
  | { readonly type: 'exit'; readonly close: ExitClose | undefined }
  | { readonly type: 'renewCertificates'; readonly renewed: unknown }

/** Asks for znodes or changes that arrive in parts. `beginning` has the first changes of a watch. */
export type SeriesRequest =
  | {
      readonly type: 'scan'
      readonly path: string
      readonly depth: Depth
      readonly identities: readonly Identity[]
    }
  | {
      readonly type: 'beginning'
      readonly since: Zxid | 'initial'
      readonly path: string
      readonly depth: Depth
      readonly identities: readonly Identity[]
    }

export type ToPeer =
  /** Passes a session's event, such as a write, to the peer. */
  | { readonly type: 'submit'; readonly event: SessionEvent }
  | { readonly type: 'ask'; readonly number: number; readonly request: WorkerRequest }
  | { readonly type: 'cancel'; readonly number: number }
  | { readonly type: 'ask-now'; readonly number: number; readonly request: UrgentRequest }
  | { readonly type: 'begin'; readonly series: number; readonly request: SeriesRequest }
  /** Asks for the next part. */
  | { readonly type: 'continue'; readonly series: number }
  | { readonly type: 'end'; readonly series: number }
  /** Relay exactly these diagnostics channels from now on. */
  | { readonly type: 'listen'; readonly channels: readonly string[] }
  /** Send `applied` as soon as the peer has applied this zxid. */
  | { readonly type: 'await-applied'; readonly zxid: Zxid }
  /** Answers `discover`: the addresses of the replicas, or why the lookup has failed. */
  | { readonly type: 'discovered'; readonly found: readonly MemberAddress[] | string }
  /** Answers `ask-password`. */
  | { readonly type: 'password'; readonly number: number; readonly reply: PasswordReply }

export type PasswordReply = { readonly password: string } | { readonly failure: string }

/** A znode of a scan that the session may read, as it was at the scan's zxid. */
export type FoundZnode = Pick<ScannedZnode, 'path' | 'data' | 'stat'>

/** A part of a series. */
export interface SeriesPart {
  readonly type: 'part'
  readonly series: number
  readonly znodes?: readonly FoundZnode[]
  readonly changes?: readonly Change[]
  /** For a scan: the zxid of the state that it shows. */
  readonly at?: Zxid
  readonly isLast: boolean
  /** True if the scan was aborted because too much changed while it ran. */
  readonly isOverrun?: boolean
  readonly error?: PackedError
}

/** The answer to a request, or its error. */
export type Reply =
  | { readonly value: unknown; readonly error?: undefined }
  | { readonly error: PackedError }

export type ToApplication =
  | { readonly type: 'opened'; readonly status: Status }
  /** The peer could not be opened. */
  | { readonly type: 'refused'; readonly error: PackedError }
  | {
      readonly type: 'session-opened'
      readonly effect: Effect & { readonly type: 'open-session' }
      readonly sharedState: SharedArrayBuffer
    }
  | {
      readonly type: 'session-failed'
      readonly effect: Effect & { readonly type: 'fail-session' }
    }
  /** Replies and watch events for one session. */
  | { readonly type: 'deliver'; readonly to: SessionId; readonly items: readonly Delivery[] }
  /** Asks the application's thread to look up the replicas' addresses. Only one lookup runs at a time. */
  | { readonly type: 'discover' }
  /** Asks the application's thread to call the option `databasePassword`. */
  | { readonly type: 'ask-password'; readonly number: number; readonly login: DatabaseLogin }
  /** A warning for the process. */
  | { readonly type: 'warning'; readonly code: string; readonly message: string }
  /** The deadline of a session has passed. */
  | { readonly type: 'lapsed' }
  | { readonly type: 'applied'; readonly zxid: Zxid }
  | { readonly type: 'reply'; readonly number: number; readonly reply: Reply }
  /** The reply to a `get` or `find` that has found its znode. */
  | { readonly type: 'znode'; readonly number: number; readonly znode: ReadResult }
  | SeriesPart
  | {
      readonly type: 'event'
      readonly name: keyof PeerEvents
      readonly args: readonly unknown[]
    }
  | { readonly type: 'diagnostics'; readonly channel: string; readonly message: unknown }
  /** `SessionHost.storageTrouble` has changed. */
  | { readonly type: 'storage-trouble'; readonly trouble: StorageTrouble | undefined }
  /** `SessionHost.commonVersion` has changed. */
  | { readonly type: 'common-version'; readonly version: number }
  /** The driver has stopped, and sessions get no more answers. `unsent` calls never left the peer. */
  | {
      readonly type: 'sessions-gone'
      readonly error: PackedError
      readonly unsent: ReadonlySet<CallId>
    }
  /** The peer is closed, or has failed. Nothing follows, and the thread ends unless it can open the next store. */
  | {
      readonly type: 'closed'
      readonly reply: Reply
      readonly status: Status
      readonly isReusable: boolean
    }

/** The messages of the peer's thread in one turn, and the applied zxid after it. */
export interface Mail {
  readonly at: Zxid
  readonly messages: readonly ToApplication[]
}

/** The answer to an urgent request. It is sent on a separate port. */
export interface UrgentAnswer {
  readonly number: number
  readonly reply: Reply
}

/** Returns the approximate size of a watch event in a message. */
export function costOf({ data }: WatchEvent): number {
  return 256 + (data?.length ?? 0)
}
