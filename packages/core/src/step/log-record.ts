/**
 * The records in a peer's log. They are replayed in the order in which they were written. The log adds
 * its own envelope (length, CRC, chain, `syncedTo`) and its own record type, `mark`.
 */
import type { Configuration } from '../ensemble/configuration.ts'
import type { PeerId } from '../ids.ts'
import type { Page } from '../state/page.ts'
import type { PageEnd } from '../zxid.ts'

export type LogRecord =
  /** A batch of consecutive txns. */
  | { readonly type: 'page'; readonly page: Page }
  /** Promises `epoch` to `leader`: this peer follows no lower epoch, and no other leader of this one. */
  | { readonly type: 'accepted-epoch'; readonly epoch: number; readonly leader: PeerId }
  /** All records before this one are the initial history of `epoch`. */
  | { readonly type: 'current-epoch'; readonly epoch: number }
  /** The founding configuration, or a later one that is known to be committed. */
  | { readonly type: 'configuration'; readonly configuration: Configuration }
  /** Removes all pages after `to`. */
  | { readonly type: 'truncate'; readonly to: PageEnd }
  /** A received snapshot replaces the previous one, and every page before this record. */
  | { readonly type: 'snapshot-installed'; readonly at: PageEnd }
  /**
   * This store replaces a corrupt one, or was empty when it joined an ensemble. The peer may have forgotten earlier
   * promises, so its new ones do not count until `damage-healed` (Z19).
   */
  | { readonly type: 'damage-found'; readonly reason: string }
  /** An established leader has synced this store. */
  | { readonly type: 'damage-healed' }
