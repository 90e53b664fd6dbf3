/** A `Peer` in the application's thread whose own thread fails or crashes. */
import { MessageChannel } from 'node:worker_threads'
import { CoordinationError, makeZxid } from '@conclave/core/internal'
import { expect, onTestFinished, test } from 'vitest'
import { machineClock } from '@conclave/runtime'
import { resolveOptions } from '../../src/options/options.ts'
import type { Status } from '../../src/peer/api/peer.ts'
import { SharedPeerState } from '../../src/thread/messages/shared-state.ts'
import type { ToApplication } from '../../src/thread/messages/messages.ts'
import { packMail } from '../../src/thread/messages/packed-mail.ts'
import { packError } from '../../src/thread/messages/packed-errors.ts'
import { WorkerChannel } from '../../src/thread/app-side/worker-channel.ts'
import { ApplicationPeer } from '../../src/peer/application-peer.ts'
import { ThreadBackend } from '../../src/thread/app-side/thread-backend.ts'
import { systemEntropy } from '../../src/platform/entropy.ts'
import { rejectionOf } from '../local/scripted-host.ts'

const leading = { id: 1, role: 'leader', phase: 'broadcast', ready: true, leader: 1 } as Status

/** Opens a peer whose thread is this test. `tell` sends messages as that thread. */
function peerElsewhere(): {
  readonly peer: ApplicationPeer
  readonly backend: ThreadBackend
  readonly tell: (...messages: readonly ToApplication[]) => void
} {
  const [messages, answers] = [new MessageChannel(), new MessageChannel()]
  const parts = { worker: { terminate: async () => 0 }, urgentPort: answers.port1 }
  const sharedState = new SharedPeerState()
  sharedState.role = 'leader'
  const thread = new WorkerChannel({
    ...parts,
    port: messages.port1,
    sharedState,
    clock: machineClock,
  })
  const options = resolveOptions({ id: 1, dir: '/nowhere', ensemble: 'standalone' })
  const backend = new ThreadBackend(options, thread, machineClock, leading)
  const peer = new ApplicationPeer(backend, options, machineClock, systemEntropy)
  onTestFinished(() => backend.onCrashed('the test is over'))
  const tell = (...sent: readonly ToApplication[]): void =>
    messages.port2.postMessage(packMail({ at: makeZxid(1, 1), messages: sent }))
  return { peer, backend, tell }
}

test('a failed peer rejects new calls even before its files are closed', async () => {
  const { peer, tell } = peerElsewhere()
  const session = rejectionOf(peer.session())
  const error = new CoordinationError('PEER_FAILED', 'the disk is gone', { outcome: 'unknown' })

  tell({ type: 'sessions-gone', error: packError(error), unsent: new Set() })

  await expect(session).resolves.toMatchObject({ code: 'PEER_FAILED' })
  // An application that has lost its session asks for another one.
  await expect(peer.session()).rejects.toMatchObject({ code: 'PEER_FAILED' })
  await expect(peer.session({ readOnly: true })).rejects.toMatchObject({ code: 'PEER_FAILED' })
  await expect(peer.ready()).rejects.toMatchObject({ code: 'PEER_FAILED' })
  expect(peer.role).toBe('looking')
})

test('a peer whose thread has crashed is not ready, and has no leader', async () => {
  const { peer, backend } = peerElsewhere()

  backend.onCrashed(new RangeError('out of memory'))

  await peer.closed
  expect(peer.status()).toMatchObject({ role: 'looking', phase: 'election', ready: false })
  expect(peer.status().leader).toBeUndefined()
  expect(peer.status().reason).toContain('out of memory')
})
