/** A service with one map, whose memory compare-memory.ts measures. */
import { randomBytes } from 'node:crypto'
import { Readable } from 'node:stream'
import { finished } from 'node:stream/promises'
import type { ReplicaOptions } from 'conclave'
import { join, type App } from 'conclave/recipes'
import { answerRequests } from '../../../test/support/processes/ipc.ts'
import { writeRounds, type Shape } from './writes.ts'

export type MapRequest =
  | { readonly type: 'open'; readonly options: ReplicaOptions }
  | { readonly type: 'write'; readonly shape: Shape }
  | { readonly type: 'backup' }

let app: App
let backup: () => AsyncIterable<unknown>

answerRequests(async (request: MapRequest): Promise<void> => {
  switch (request.type) {
    case 'open': {
      const joined = await join(request.options, '/shop')
      app = joined
      backup = () => joined.peer.backup()
      return
    }
    case 'write': {
      const map = app.map('cache', { maxBytes: 2 ** 30, maxKeys: 1_000_000 })
      const patient = { timeoutMs: 120_000 }
      return writeRounds(request.shape, (key, bytes) => map.set(key, randomBytes(bytes), patient))
    }
    case 'backup':
      return finished(Readable.from(backup(), { highWaterMark: 1 }).resume())
  }
})
