/**
 * The facts that a store under test reports between its system calls, one per line: what it was
 * asked to do, and what it has acknowledged. oracle.ts knows nothing else.
 */
import type { Configuration, PageEnd, SnapshotSummary } from '@conclave/core/internal'

/** The expected content of a log, calculated by the code that appends to it. */
export interface LogFact {
  readonly acceptedEpoch: number
  readonly acceptedLeader: number
  readonly currentEpoch: number
  readonly configuration: Configuration | null
  readonly start: PageEnd
  readonly ends: readonly PageEnd[]
  readonly damaged: string | null
}

export type Fact =
  /** The store is open and has this content. */
  | { readonly type: 'opened'; readonly log: LogFact; readonly summary: SnapshotSummary }
  /** An append was passed to the log. `log` is the content of the log with this append. */
  | { readonly type: 'append'; readonly seq: number; readonly log: LogFact }
  /** The snapshot that an append installs. */
  | { readonly type: 'install'; readonly seq: number; readonly summary: SnapshotSummary }
  | { readonly type: 'synced'; readonly seq: number }
  /** The log has failed, and must not acknowledge anything from now on. */
  | { readonly type: 'failed' }
  | { readonly type: 'checkpoint'; readonly summary: SnapshotSummary }
  | { readonly type: 'checkpointed' }
  /** Pages up to here may be deleted. */
  | { readonly type: 'purge'; readonly upTo: number }
  /** The next part of the life, named in the report. */
  | { readonly type: 'chapter'; readonly name: string }
  | { readonly type: 'closed' }

/** The content that a new process found when it opened a directory. */
export type Found =
  | {
      readonly type: 'opened'
      readonly log: LogFact
      readonly summary: SnapshotSummary
      /** The ends of all pages that could be read. */
      readonly read: readonly PageEnd[]
    }
  | { readonly type: 'refused'; readonly code: string; readonly message: string }
  | { readonly type: 'broken'; readonly message: string }

/** The chapter in which a life changes the files itself. Its states are not checked. */
export const setupChapter = 'setup'
