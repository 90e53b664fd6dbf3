/** A service for cut-off-owners.ts: it may host a peer, and holds locks through that or through another process. */
import { inspect } from 'node:util'
import { open, share, type OpenOptions } from 'conclave'
import { join, type App, type HeldLock } from 'conclave/recipes'
import { answerRequests } from '../../support/processes/ipc.ts'
import { nowMs } from '../../support/processes/waiting.ts'

export interface OwnerOptions {
  readonly sessionTimeoutMs: number
  readonly peer?: OpenOptions
  readonly isShared?: boolean
}

/**
 * `acquire` returns when it has the lock, through the address `via` or else the service's own peer. `aborted` returns when
 * the abort event of the lock came, or `null`.
 */
export type OwnerRequest =
  | { readonly type: 'acquire'; readonly lock: string; readonly via: string | undefined }
  | { readonly type: 'aborted' | 'release'; readonly lock: string }

const { sessionTimeoutMs, peer, isShared } = JSON.parse(process.argv[2] ?? '{}') as OwnerOptions
const own = peer && (isShared === true ? share(peer) : open(peer))
const apps = new Map<string | undefined, Promise<App>>()
const locks = new Map<string, HeldLock>()
const abortedMs = new Map<string, number>()

// The first stack trace parses the source map. That would pause the process at the first cut, for seconds on a busy machine.
inspect(new Error('warm-up'))

answerRequests(async (request: OwnerRequest) => {
  const { lock } = request
  if (request.type === 'aborted') return abortedMs.get(lock) ?? null
  if (request.type !== 'acquire') return locks.get(lock)?.release()
  const app = apps.get(request.via) ?? joined(request.via)
  apps.set(request.via, app)
  const held = await (await app).acquire(lock)
  const atMs = nowMs()
  locks.set(lock, held)
  held.signal.addEventListener('abort', () => abortedMs.set(lock, nowMs()))
  return atMs
})

async function joined(via: string | undefined): Promise<App> {
  const app = await join(via ?? (await own)!, '/owners', { sessionTimeoutMs })
  // A server without a quorum still answers these for a while.
  setInterval(() => {
    app
      .session({ timeoutMs: 100 })
      .then((session) => session.exists('/owners'))
      .catch(() => undefined)
  }, 200)
  return app
}
