/** A session in the model: its identities, its open calls, and what it receives. */
import type { Identity, Stat, TreeRequest, WriteResult } from '@conclave/core/internal'
import type { ModelChange } from '../../simulator/src/model/znode.ts'
import type { Watch } from './watches.ts'

/** What a session receives. */
export type Told =
  | {
      readonly type: 'reply'
      readonly call: number
      readonly zxid: number
      readonly result: WriteResult
    }
  | {
      readonly type: 'refused'
      readonly call: number
      readonly zxid: number
      readonly refusal: {
        readonly code: string
        readonly path: string
        readonly operation: number
        readonly limit: string | null
      }
      readonly version: number | null
    }
  | {
      readonly type: 'failed'
      readonly call: number
      readonly code: string
      readonly outcome: string
    }
  | {
      readonly type: 'watch-event'
      readonly watch: number
      readonly event: Pick<ModelChange, 'type' | 'path' | 'zxid'> & {
        readonly data: Uint8Array | null
        readonly stat: Stat | null
      }
    }
  | { readonly type: 'watch-refused'; readonly watch: number; readonly limit: string }
  | { readonly type: 'ended'; readonly reason: 'closed' | 'expired' }

export interface Write {
  readonly call: number
  readonly request: TreeRequest
  /** The identities that the session had proved when it sent the request. */
  readonly identities: readonly Identity[]
  /** The index of the wall clock's last reading before the request. */
  readonly since: number
  isAbandoned: boolean
}

/** A request for a new session. */
export interface Wish {
  readonly call: number
  readonly timeoutMs: number
  readonly password: string
  isAbandoned: boolean
}

export interface ModelSession {
  readonly id: number
  readonly timeoutMs: number
  /** False if the session has no application here, and receives nothing. */
  readonly isHosted: boolean
  identities: readonly Identity[]
  lastRequestId: number
  readonly watches: Watch[]
  readonly writes: Write[]
  readonly syncs: number[]
  /** The time of the last heartbeat, or `null` while the application is there. */
  abandonedMs: number | null
}
