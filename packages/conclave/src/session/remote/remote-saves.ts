/** The requests behind `Session.saved` over the wire. */
import type { Zxid } from '@conclave/core/internal'
import {
  existsRequest,
  type Client,
  type SaveProgress,
  type SaveRequest,
} from '@conclave/zookeeper'
import type { SaveSource } from '../session-saves.ts'
import type { RemoteCalls } from './remote-calls.ts'

const subject = { what: 'the wait for the shared storage' }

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

  ask(request: SaveRequest): Promise<SaveProgress | null> {
    return this.#client.save(request)
  }
}
