/** How a running peer without volumes replaces its store. Its host stops it, does that atomically, and starts it again. */
import type { EnsembleId } from '../ids.ts'

export type Reopening =
  /** Make the data that of a new ensemble with this id and this first epoch, whose only voter is a new directory. */
  | { readonly type: 'recover'; readonly ensembleId: EnsembleId; readonly epoch: number }
  /** Keep the files aside, and continue with a new, empty directory that has seen data. It will join the successor. */
  | { readonly type: 'set-aside'; readonly successorId: EnsembleId }
  /** Drop the directory that `set-aside` has made, which is still empty, and continue with the files that were kept. */
  | { readonly type: 'take-back' }
