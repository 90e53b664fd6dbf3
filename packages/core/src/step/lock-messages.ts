/** The messages of the lock table (locks/). They use the data lane, and so keep their order with the pages. */
import type { Identity } from '../access/acl.ts'
import type { LockBatch, LockNotices } from '../api/lock-line.ts'
import type { EnsembleId, SessionId } from '../ids.ts'
import type { Zxid } from '../zxid.ts'

export type LockMessage =
  /** A part of a whole table. Learner to leader before ACKEPOCH, and leader to learner before any page. */
  | {
      readonly type: 'lock-table'
      readonly ensembleId: EnsembleId
      readonly epoch: number
      readonly seq: number
      readonly part: string
      readonly isLast: boolean
    }
  | LockRequest
  /** Leader to every learner: the next changes of the table. */
  | {
      readonly type: 'lock-changes'
      readonly seq: number
      readonly changes: string
      readonly wantsAck: boolean
    }
  /** Learner to leader: my table has the changes up to here. */
  | { readonly type: 'lock-ack'; readonly seq: number }
  | LockAnswer

/** Host to leader. */
export interface LockRequest extends LockBatch {
  readonly type: 'lock-request'
  readonly session: SessionId
  readonly identities: readonly Identity[]
}

/** Leader to host: deliver this once you have applied `after`. A quorum that may include you has its changes. */
export interface LockAnswer extends LockNotices {
  readonly type: 'lock-answer'
  readonly session: SessionId
  readonly after: Zxid
}

export function isLockMessage(message: { readonly type: string }): message is LockMessage {
  return message.type.startsWith('lock-')
}
