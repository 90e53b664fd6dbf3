/** Opens a peer, in its own thread or on the application's event loop. */
import { existsSync } from 'node:fs'
import { env } from 'node:process'
import type { Worker } from 'node:worker_threads'
import type { CoordinationError } from '@conclave/core'
import { badOption, declareMemoryLimit, machineClock, withCaller } from '@conclave/runtime'
import {
  cancelledBefore,
  cancellationError,
  onCancelled,
  type Cancellation,
} from './platform/cancellation.ts'
import { systemEntropy } from './platform/entropy.ts'
import { requireSyncForInlinePeer } from './platform/restrictions.ts'
import { WaitReports } from './platform/wait-reports.ts'
import { recoveryOrderIn } from './peer/opening/recovery-order.ts'
import { checkDevelopmentMark, forDevelopment } from './options/development.ts'
import {
  resolveOptions,
  type OpenOptions,
  type PeerOptions,
  type ReplicaOptions,
} from './options/options.ts'
import type { Peer } from './peer/api/peer.ts'
import { BusyDirectory } from './peer/opening/busy-directory.ts'
import { ApplicationPeer } from './peer/application-peer.ts'
import type { PeerBackend } from './peer/peer-backend.ts'
import { Reopener } from './peer/reopener.ts'
import { openInThread } from './thread/app-side/open-in-thread.ts'

/** Implements the public `open`, which share/open-and-share.ts describes. */
export function open(options: OpenOptions | ReplicaOptions): Promise<Peer> {
  return withCaller(openWith(options))
}

/** Checks the options. Also refuses a standalone peer in production that looks accidental, as after a variable has not reached the process. */
export function resolveForOpening(options: OpenOptions | ReplicaOptions): PeerOptions {
  const resolved = resolveOptions(options)
  if (resolved.thread === 'inline') requireSyncForInlinePeer()
  // With a backup, a second machine waits for this one, and does not run beside it.
  const isAlone = resolved.network === null && options.id === undefined && resolved.archive === null
  if (!isAlone || env['NODE_ENV'] !== 'production') return resolved
  const advice =
    'NODE_ENV is production, where each machine would have its own locks, and run every job. Give ENSEMBLE the URL of your database or bucket, or pass id: 1 if there is only this machine'
  throw badOption('ensemble', 'standalone', advice)
}

/**
 * A peer with discovery or a backup reopens when its store is replaced, for example by a recovery. It then waits this long for its
 * directory, which a tool may have locked briefly in the meantime.
 */
const reopeningMs = 10_000

/** Implements `open`. `share` passes `sharing`, optionally with a preloaded worker thread. */
export async function openWith(
  options: OpenOptions | ReplicaOptions,
  sharing?: { readonly readyThread: Worker | undefined },
): Promise<Peer> {
  const resolved = resolveForOpening(options)
  declareMemoryLimit(resolved.maxMemoryBytes)
  const { call, dir } = resolved
  const early = cancelledBefore(call)
  if (early !== undefined) throw openingCancelled(early, dir)
  let thread = sharing?.readyThread
  const openOne = async (pausedSinceMs?: number): Promise<PeerBackend> => {
    // The engine is imported only where it runs. Usually that is the peer's thread, and not this one.
    if (resolved.discovery !== null && existsSync(recoveryOrderIn(dir))) {
      const { recoverIfOrdered } = await import('./peer/opening/stopped-recovery.ts')
      await recoverIfOrdered(resolved)
    }
    const next = { ...resolved, pausedSinceMs }
    if (resolved.thread !== 'worker') {
      const { openHere } = await import('./peer/opening/open-here.ts')
      const { adminHandler } = await import('./http/routing.ts')
      return (await openHere(next, adminHandler)).backend
    }
    // Use a ready thread only once, because a failed attempt terminates it.
    const ready = thread
    thread = undefined
    return openInThread(options, next, ready, (idle) => (thread = idle))
  }
  const openOnce = async (): Promise<Peer> => {
    await checkDevelopmentMark(resolved, Reflect.get(options, forDevelopment) === true)
    const first = await openOne()
    // A shared peer does not wait for the directory: if another process opens it first, that process is the host.
    const openNext: typeof openOne =
      sharing === undefined ? (sinceMs) => whenFree(() => openOne(sinceMs)) : openOne
    const handsOverData = resolved.discovery?.source.type === 'registry'
    const reopening = { open: openNext, handsOverData, clock: machineClock }
    const mayReopen = resolved.discovery !== null || resolved.archive !== null
    const lifecycle = mayReopen ? new Reopener(first, reopening) : first
    void lifecycle.closed.then(() => thread?.terminate())
    return new ApplicationPeer(lifecycle, resolved, machineClock, systemEntropy)
  }
  return new Promise((resolve, reject: (error: Error) => void) => {
    const { timeoutMs } = call
    const directory = new BusyDirectory(machineClock)
    let isCancelled = false
    const release = onCancelled(call, machineClock, (cancellation) => {
      isCancelled = true
      directory.cancel()
      const isLate = cancellation.code === 'TIMEOUT' && timeoutMs !== undefined
      const busy = isLate ? directory.timeoutError(timeoutMs) : null
      reject(busy ?? openingCancelled(cancellation, dir))
    })
    const reports = new WaitReports(machineClock, () => directory.reasons)
    const opening =
      timeoutMs === undefined
        ? openOnce()
        : reports.during(`open ${dir}`, directory.retry(openOnce), resolved.onWait)
    opening.then(
      (peer) => {
        release?.()
        resolve(peer)
        // Ignore an error from closing: the next `open` of the directory reports it.
        if (isCancelled) peer.close().catch(() => undefined)
      },
      (error: unknown) => {
        release?.()
        reject(error as Error)
      },
    )
  })
}

function whenFree<T>(attempt: () => Promise<T>): Promise<T> {
  const directory = new BusyDirectory(machineClock)
  const cancel = machineClock.after(reopeningMs, () => directory.cancel())
  return directory.retry(attempt).finally(cancel)
}

function openingCancelled(cancellation: Cancellation, dir: string): CoordinationError {
  const so = 'everything that was opened is closed again'
  return cancellationError(cancellation, `open ${dir}`, { outcome: 'not-applied', so })
}
