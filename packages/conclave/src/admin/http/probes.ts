/**
 * The probes of an orchestrator. `/livez` never asks for a quorum: without one, a restart of every peer would
 * only make it worse. `/readyz` fails until the peer was ready once, so that a rolling update waits for it.
 */
import { text, type Answer } from './answers.ts'
import type { Asked } from './asked.ts'

/** Answers when the event loops of the application and of the peer run. Fails if the peer has stopped itself. */
export async function live({ peer }: Asked): Promise<Answer> {
  const { hasFailed, reason } = await peer.inspect({ about: 'health' })
  return hasFailed ? text(503, reason) : text(200, 'ok')
}

/** Fails until the peer was ready once, and while it closes. The body says why. */
export async function ready({ peer }: Asked): Promise<Answer> {
  const { isReady, reason } = await peer.inspect({ about: 'health' })
  return isReady ? text(200, 'ok') : text(503, reason)
}
