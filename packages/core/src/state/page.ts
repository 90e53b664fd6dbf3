/**
 * The page: consecutive txns of one epoch, packed once by the leader. All peers send and store the same
 * bytes. A page is appended, acknowledged, committed, synced and truncated as a whole, and never repacked.
 *
 * Consensus (zab/) only knows where a page starts and ends, and reads a new configuration, which is the last
 * txn of its page. peer/request-router.ts decodes all pages. The core's caller provides the codec.
 *
 * Invariant Z5: a page names the page before it, by zxid and CRC. So a gap or a fork is found at once, on a
 * link and in a recovered log.
 */
import type { Txn } from './txn.ts'
import type { PageEnd, Zxid } from '../zxid.ts'

/** Consecutive txns, packed. Never write to its bytes. */
export interface Page extends PageEnd {
  readonly first: Zxid
  /** The last zxid of the page before. The first page has 0 here, and CRC 0. */
  readonly previousLast: Zxid
  readonly previousCrc: number
  /** True if its last txn changes the configuration. */
  readonly reconfigures: boolean
  /** The whole page as it is sent and stored: header, packed txns, CRC-32. */
  readonly bytes: Uint8Array
}

/** The txns of a page before they are packed. */
export interface PageDraft {
  readonly first: Zxid
  readonly previous: PageEnd
  readonly reconfigures: boolean
  readonly txns: readonly Txn[]
}

/** Packs and unpacks txns. Deterministic. Throws a `PageError` for bytes that are not a page. */
export interface PageCodec {
  encode(draft: PageDraft): Page
  /** Checks format version, lengths and CRC. The page keeps a reference to `bytes`. */
  parse(bytes: Uint8Array): Page
  /** Returns the txns of a page, in order. Long data is lent: a view of the page's bytes (lent-data.ts). */
  decode(page: Page): readonly Txn[]
}

/** Bytes that are not a page: cut short, corrupt, or in an unknown format version. */
export class PageError extends Error {
  override readonly name = 'PageError'
}
