/**
 * Reads the znode of a web session, with or without a quorum. It tries, in this order:
 * 1. A linearizable read, for a second, unless the ensemble is known to be silent.
 * 2. A read-only session, if the peer runs in this process. It never waits for a write, and its reads are cached.
 * 3. A query to the peer, which needs no session. A client has no peer.
 *
 * Invariant: a peer that has reopened is not read before it has caught up, so it cannot undo a logout.
 */
import type { Session } from '@conclave/core'
import type { SharedMap } from '@conclave/recipes'
import { onAbort } from '@conclave/runtime'
import type { Peer } from 'conclave'
import type { Host } from 'conclave/internal-host'

/** The limit of a read from the peer, whose thread can hang. */
const ofPeer = { timeoutMs: 2_000 }
/** A peer that reopens, as at the end of a takeover, is asked again after `pauseMs`, for up to `maxMs`. */
const reopening = { pauseMs: 100, maxMs: 10_000 }

export type View = ReturnType<SharedMap<string>['view']>

/** The data of a znode and the zxid of its last change. */
export interface Znode {
  readonly data: Uint8Array
  readonly stat: { readonly mtime: number; readonly mzxid: number }
}

export class ReplicaReader {
  readonly #view: View
  readonly #host: Host | undefined
  #readOnly: Session | undefined
  #isOpening = false
  /** True if an ACL keeps the read-only session out, because that has no identity. */
  #isRefused = false

  constructor(view: View, host: Host | undefined) {
    this.#view = view
    this.#host = host
    onAbort(view.closed, () => this.#dropReadOnly())
    this.#maybeOpen()
  }

  /** Returns true if it can tell at once that this is the latest version of the znode. */
  isUnchanged(path: string, mzxid: number): boolean {
    return this.#view.session?.unordered?.known(path)?.value?.stat.mzxid === mzxid
  }

  /** Returns the znode, or `undefined` if it does not exist. Never rejects. */
  async find(path: string): Promise<Znode | undefined | 'unanswered'> {
    // It must be open before an outage, because only a quorum tells that it has caught up.
    if (this.#readOnly?.alive.aborted === true) this.#dropReadOnly()
    this.#maybeOpen()
    const latest = await this.#view.findLatest(path)
    if (latest !== 'unanswered') return latest
    try {
      if (this.#readOnly !== undefined) return await this.#readOnly.find(path, ofPeer)
    } catch (error) {
      this.#isRefused = (error as { code?: string }).code === 'NO_AUTH'
      this.#dropReadOnly()
    }
    return this.#view.briefly(this.#query(path), ofPeer.timeoutMs)
  }

  /** Repeats a `find` that was not answered, while the peer may be reopening. */
  async findAgain(path: string): Promise<Znode | undefined | 'unanswered'> {
    const view = this.#view
    const endMs = view.localMs + reopening.maxMs
    while (this.#host !== undefined && view.localMs < endMs) {
      await view.sleep(reopening.pauseMs)
      const znode = await this.find(path)
      if (!view.isFresh()) break
      if (znode !== 'unanswered') return znode
    }
    return 'unanswered'
  }

  async #query(path: string): Promise<Znode | undefined | 'unanswered'> {
    const zxid = this.#view.confirmedZxid ?? Infinity
    const answer = await this.#host?.inspect({ about: 'znode', path })
    if (answer === undefined || answer.lastApplied < zxid) return 'unanswered'
    const { znode } = answer
    return znode && { data: Buffer.from(znode.base64, 'base64'), stat: znode.stat }
  }

  #maybeOpen(): void {
    const peer = this.#host?.hostedPeer
    const isNeeded = this.#readOnly === undefined && !this.#isOpening && !this.#isRefused
    if (peer === undefined || !isNeeded || this.#view.closed.aborted) return
    this.#isOpening = true
    void this.#open(peer)
      // The peer is closing. Reads use the other ways, and the next one tries again.
      .catch(() => undefined)
      .finally(() => (this.#isOpening = false))
  }

  async #open(peer: Peer): Promise<void> {
    const session = await peer.session({ readOnly: true })
    try {
      await session.sync({ signal: this.#view.closed })
      this.#view.closed.throwIfAborted()
      this.#readOnly = session
    } catch {
      await session.close()
    }
  }

  #dropReadOnly(): void {
    this.#readOnly?.close().catch(() => undefined)
    this.#readOnly = undefined
  }
}
