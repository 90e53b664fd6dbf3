/**
 * Opens a session at addresses that may be ports for ZooKeeper clients, or those that replicas use among themselves. Neither
 * kind says what it is to a stranger, so only an open session decides.
 */
import type { Session } from 'conclave'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Limits } from './command.ts'

type Open = (signal: AbortSignal) => Promise<Session>

/** A healthy ZooKeeper server has answered by then, and never sees the handshake of a replica's client. */
const headStartMs = 500

/** Returns the session that opens first. Fails when and how `onClientPort` does. */
export async function openEither(
  onClientPort: Open,
  onPeerPort: Open,
  limits: Limits,
): Promise<Session> {
  const decided = new AbortController()
  const signal = AbortSignal.any([limits.signal, decided.signal])
  const first = onClientPort(signal)
  const delayMs = Math.min(headStartMs, limits.timeoutMs / 4)
  const second = sleep(delayMs, undefined, { signal }).then(() => onPeerPort(signal))
  try {
    const session = await Promise.race([first, second.catch(() => first)])
    // Both can open at the same moment, and an open session keeps the process running.
    for (const opening of [first, second])
      opening.then((one) => (one === session ? undefined : one.close())).catch(() => undefined)
    return session
  } finally {
    decided.abort()
  }
}
