/**
 * Runs the lookups of a peer's thread in the application's: a function cannot cross threads, and neither can the
 * application's settings of `node:dns`.
 */
import { messageOf } from '@conclave/core/internal'
import type { PeerOptions } from '../../options/options.ts'
import { lookUp } from '../../peer/look-up.ts'
import type { WorkerChannel } from './worker-channel.ts'

export function answerDiscovery(thread: WorkerChannel, options: PeerOptions): void {
  void lookUp(options, thread.ended)
    .catch(messageOf)
    .then((found) => thread.send({ type: 'discovered', found }))
}
