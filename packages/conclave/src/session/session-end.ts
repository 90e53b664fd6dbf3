/** Helpers for ending a session: its final state and error for each reason, and the wait in `close()`. */
import { CoordinationError } from '@conclave/core/internal'
import type { Call } from '@conclave/core'
import type { Clock } from '@conclave/runtime'
import { cancellationError, onCancelled } from '../platform/cancellation.ts'
import type { SessionLife } from './session-life.ts'

/** Returns the state and the error of a session that the ensemble has ended. */
export function endingFor(
  reason: 'closed' | 'expired' | 'moved',
  timeoutMs: number,
): Parameters<SessionLife['end']> {
  switch (reason) {
    case 'closed':
      return ['closed', { code: 'SESSION_CLOSED', message: 'the session was closed' }]
    case 'expired': {
      const message = `the ensemble heard nothing of the session for ${String(timeoutMs)} ms and has ended it; open a new one`
      return ['expired', { code: 'SESSION_EXPIRED', message }]
    }
    case 'moved': {
      const message = 'another peer hosts the session now'
      return ['closed', { code: 'SESSION_MOVED', message }]
    }
  }
}

/** The state and the error of a session that its application has closed. */
export const closedByApplication: Parameters<SessionLife['end']> = [
  'closed',
  {
    code: 'SESSION_CLOSED',
    message: 'the application has closed the session; open a new one',
  },
]

/** Resolves once the ensemble has confirmed the close, or the session has ended for another reason. */
export function sessionEnd(
  answered: Promise<unknown>,
  what: string,
  bounds: Call,
  clock: Clock,
): Promise<void> {
  return new Promise((resolve, reject: (error: Error) => void) => {
    const release = onCancelled(bounds, clock, (cancellation) => {
      const so = 'the session ends once the ensemble is reached, or has expired by then'
      reject(cancellationError(cancellation, what, { outcome: 'unknown', so }))
    })
    answered.then(
      () => {
        release?.()
        resolve()
      },
      (error: unknown) => {
        release?.()
        if (isOver(error)) resolve()
        else reject(error as Error)
      },
    )
  })
}

/** Returns true if the error means that the session has ended: then closing it has succeeded. */
function isOver(error: unknown): boolean {
  if (!(error instanceof CoordinationError)) return false
  return error.code === 'SESSION_CLOSED' || error.code === 'SESSION_EXPIRED'
}
