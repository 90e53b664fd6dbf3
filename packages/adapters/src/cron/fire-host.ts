/** What the claims of fires need from an app, or from the single session that node-cron's adapter also takes. */
import type { Call, Session } from '@conclave/core'
import { housekeeping, warnOfError, type App } from '@conclave/recipes'
import { isApp } from 'conclave/internal-host'

export interface FireHost {
  /** The default parent of `fires`. */
  readonly path: string
  /** True if a session that has ended is followed by another. */
  readonly renewsSessions: boolean
  session(call: Call): Promise<Session>
  /** Returns true while commits wait for the shared storage. */
  waitsForStorage(): boolean
  /** Returns true for an app that has not had a session yet. */
  isStarting(): boolean
  /** Returns true for a closed app, which must not start a job. */
  isClosed(): boolean
  /** Calls `run`, and lets an app's shutdown wait for it. */
  duringGrace(name: string, run: () => Promise<void>): Promise<void>
  readonly onError: (error: unknown, work: string) => void
}

export function fireHostOf(source: App | Session): FireHost {
  if (isApp(source)) {
    return {
      path: source.path,
      renewsSessions: true,
      session: (call) => housekeeping(() => source.session(call)),
      waitsForStorage: () => source.storageTrouble !== undefined,
      isStarting: () => source.isStarting,
      isClosed: () => source.health().state === 'closed',
      duringGrace: (name, run) => source.duringGrace(name, run),
      onError: (error, work) => source.reportError(error, work),
    }
  }
  return {
    path: '/',
    renewsSessions: false,
    session: () => Promise.resolve(source),
    // A session that has ended never hears of the trouble's end.
    waitsForStorage: () => source.storageTrouble !== undefined && !source.alive.aborted,
    isStarting: () => false,
    isClosed: () => false,
    duringGrace: (_, run) => run(),
    onError: warnOfError,
  }
}
