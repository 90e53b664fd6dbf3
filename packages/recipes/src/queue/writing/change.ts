/** A *change* is one call's part of a transaction. It declares what it reads, and is pure, so it can run again after a conflict. */
import type { ReadResult } from '@conclave/core'
import type { PendingCall } from '../../support/calls/call-timeouts.ts'
import type { Urgency } from '../format-guard.ts'
import type { JobPlace } from '../format/layout.ts'
import type { RulesKind } from '../format/settings.ts'
import type { Draft } from './draft.ts'
import type { Room } from './evictor.ts'
import type { GroupRoom } from './group-room.ts'
import type { TailAnswer } from './tail-opener.ts'

/** What a change returns if it has done nothing, and must be applied to the next draft. */
export const deferred = Symbol('deferred')

export interface Change<Result = unknown> {
  readonly reads: Reads
  /** The size of the data that it writes, and the number of jobs that it adds for a producer. */
  readonly bytes: number
  readonly jobCount?: number
  /** True if nobody waits for it. It is the first to fail when its transaction is refused. */
  readonly isOptional?: true
  /** True if the leader should spare the reserves of its memory for other writes, as it does for all adds. */
  readonly isBacklog?: true
  apply(draft: Draft, context: ChangeContext): Result | typeof deferred
  /** Called once it is stored, even if its call has rejected by then. */
  onStored?(result: Result, call: PendingCall<unknown>): void
}

/** What a change, or a worker's plan, has to know. */
export interface Reads {
  /** The jobs that have these ids. */
  readonly ids?: readonly string[]
  /** Ids that are expected to be free. A taken one shows as a conflict, and they are read only after that. */
  readonly freeIds?: readonly string[]
  /** Batches. A worker's copy from `zxid` on saves the read. */
  readonly batches?: readonly { readonly name: string; readonly zxid?: number }[]
  /** The data of the failed job with this id, and about how much must be read for it. */
  readonly data?: { readonly id: string; readonly bytes: number | undefined }
  /** The paths of *records*: znodes outside the queue that change together with it. */
  readonly records?: readonly string[]
  /** The size of the queue. */
  readonly size?: true
  /** Asks for the latest format: as soon as no process of 0.13.0 is left, or once a rollback is no longer promised. */
  readonly format?: Urgency | undefined
  /** Asks for a queue that is set up for such rules of groups. */
  readonly groupRules?: RulesKind | undefined
  /** The groups of the jobs that it adds. It may need their sizes. */
  readonly groups?: readonly string[]
  /** Asks for the tail record. `adds` may add arrivals, and `arrivals` has the transaction take them. */
  readonly tail?: 'record' | 'adds' | 'arrivals' | undefined
  /** The rows of the tail with these names, and their data. */
  readonly rows?: readonly string[]
}

/** What a change can know of an open tail. */
export interface TailContext {
  /** Those of its record. */
  readonly number: number
  readonly token: string
  readonly bytes: number
  /** Returns the data of a row, if the change reads that and the table has it. */
  readonly dataOf: (name: string) => Uint8Array | undefined
}

/** What a change can know beside the draft. */
export interface ChangeContext {
  /** Such as `queue mails`. */
  readonly what: string
  readonly maxBytes: number
  /** True if `maxBytes` refuses a producer's jobs, although a tail could take them. */
  readonly hasBackpressure: boolean
  readonly hasLatestFormat: boolean
  readonly groupRules: RulesKind | undefined
  /** Set if groups have caps, or if the queue has groups and is nearly full. */
  readonly groupRoom: GroupRoom | undefined
  /** True if the queue has a rate for each group. */
  readonly hasWindows: boolean
  /** The size of the queue before the transaction. */
  readonly bytes: number
  /** Returns the data of a failed job, if the change reads that. */
  readonly dataOf: (place: JobPlace) => Uint8Array | undefined
  /** Returns a record that the change reads; `undefined` if it is missing. */
  readonly recordAt: (path: string) => ReadResult | undefined
  /** Frees this much of the draft's finished jobs. */
  readonly makeRoom: (bytes: number) => Room
  /** Returns false if the limits may have been raised, which the next pass knows. A refusal writes nothing, so no conflict would show that. */
  readonly confirmLimits: () => boolean
  /** Set while new jobs go to the tail. */
  readonly tail: TailContext | undefined
  /** Asks for a tail, because the queue is full. */
  readonly requestTail: () => TailAnswer
}
