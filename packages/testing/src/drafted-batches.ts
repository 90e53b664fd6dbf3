/**
 * Finds the transactions that leaders make of batches, because a history must have every write. Only a leader knows what a
 * batch writes, so this looks at the pages that it drafts.
 */
import type { PageCodec, SessionId, Txn, TreeTxn, Zxid } from '@conclave/core/internal'
import { pageCodec } from '@conclave/storage'

/** What one leader has made of a batch. At most one draft of a batch is committed. */
export interface Draft {
  readonly zxid: Zxid
  readonly steps: readonly TreeTxn[]
}

interface OpenBatch {
  readonly session: SessionId
  readonly path: string
  readonly onDraft: (draft: Draft) => void
  requestId?: number
}

export class DraftedBatches {
  /** For all peers of the ensemble. */
  readonly codec: PageCodec = {
    parse: (bytes) => pageCodec.parse(bytes),
    decode: (page) => pageCodec.decode(page),
    encode: (draft) => {
      if (this.#open.size > 0)
        for (const [at, txn] of draft.txns.entries()) this.#onTxn(txn, (draft.first + at) as Zxid)
      return pageCodec.encode(draft)
    },
  }
  /** A batch whose outcome is unknown stays. */
  readonly #open = new Set<OpenBatch>()

  /** Reports the drafts of a session's next batch for `path`, until the returned function is called. */
  watch(session: SessionId, path: string, onDraft: OpenBatch['onDraft']): () => void {
    const batch = { session, path, onDraft }
    this.#open.add(batch)
    return () => this.#open.delete(batch)
  }

  #onTxn(txn: Txn, zxid: Zxid): void {
    if (txn.type !== 'transaction') return
    const last = txn.txns.at(-1)?.path
    for (const batch of this.#open) {
      const isOwn =
        batch.session === txn.session && [batch.path, `${batch.path}/writers`].includes(last ?? '')
      if (isOwn && (batch.requestId ??= txn.requestId) === txn.requestId)
        batch.onDraft({ zxid, steps: txn.txns })
    }
  }
}
