/**
 * Runs the worker's discovery lookups in the application's thread, because neither a `discover` callback nor the
 * settings of `node:dns` can cross threads.
 */
import { messageOf } from '@conclave/core/internal'
import type { PeerOptions } from '../../options/options.ts'
import type { WorkerChannel } from './worker-channel.ts'

export function answerDiscovery(thread: WorkerChannel, options: PeerOptions): void {
  // A peer with a registry never asks, so its application does not load the places of archives.
  void import('../../peer/discovery/look-up.ts')
    .then(({ lookUp }) => lookUp(options, thread.ended))
    .catch(messageOf)
    .then((found) => thread.send({ type: 'discovered', found }))
}
