/** The requests behind `Session.saved` over the wire, also to servers that do not know them. */
import { markerPath, zeroZxid, type Zxid } from '@conclave/core/internal'
import {
  existsRequest,
  wireErrors,
  type Client,
  type SaveProgress,
  type SaveRequest,
} from '@conclave/zookeeper'
import type { SaveSource } from '../session-saves.ts'
import type { RemoteCalls } from './remote-calls.ts'

const subject = { what: 'the wait for the shared storage' }
/** The interval at which an older peer is asked again, in case a newer one has taken the session over. */
const olderPeerMs = 500
const olderPeer: SaveProgress = {
  savedUpTo: zeroZxid,
  reason:
    "this session's peer runs Conclave 0.7.0 or older, which cannot confirm what its shared storage has (upgrade that peer)",
}

export class RemoteSaves implements SaveSource {
  readonly #client: Client
  readonly #calls: RemoteCalls

  constructor(client: Client, calls: RemoteCalls) {
    this.#client = client
    this.#calls = calls
  }

  async position(): Promise<Zxid> {
    // Any reply will do, even a refusal: it follows those of all earlier writes.
    await this.#calls.ask(existsRequest('/'), subject, undefined)
    return this.#client.lastZxid
  }

  async ask(request: SaveRequest): Promise<SaveProgress | null> {
    const answer = await this.#client.save(request)
    if (answer !== 'older-peer') return answer
    // Such a peer does not tell its options. The marker, which is outside any chroot, is the only sign of a bucket.
    const marker = await this.#calls.ask(existsRequest(markerPath), subject, {
      read: 'linearizable',
    })
    if (marker.type === 'refused' && marker.error === wireErrors.noNode) return null
    if (request.waits)
      await new Promise<void>((resolve) => void this.#calls.clock.after(olderPeerMs, resolve))
    return olderPeer
  }
}
