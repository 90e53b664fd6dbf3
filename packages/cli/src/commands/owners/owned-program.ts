/** Runs a program for as long as this process owns something: a lock, a leadership, or a run of `once`. */
import type { Session } from 'conclave'
import type { HeldLock, Owner } from 'conclave/recipes'
import { hostname } from 'node:os'
import { graceMs } from '../../frame/connection.ts'
import { exitCodes } from '../../frame/exit-codes.ts'
import type { Invocation } from '../../frame/command.ts'
import { onOneLine } from '../../text/printable.ts'
import { Unanswered, whileResponsive } from '../../frame/silence.ts'
import { runSupervised } from './supervised-program.ts'

export const idFlag = {
  value: 'NAME',
  about: 'the name that others see; default: host:process',
} as const

export const layoutFlag = {
  value: 'NAME',
  about: 'share it with programs that use curator or kazoo; default: native',
} as const

export const ownerDetails = `The program gets the fencing token as CONCLAVE_TOKEN. Its exit code becomes that of the command. SIGTERM, SIGINT and
SIGQUIT go to all its processes; SIGHUP, SIGUSR1 and SIGUSR2 to the main one. The command is the owner until all have ended.
If the session is no longer certain to live, they end before somebody else can be the owner, and the exit code is 1.
Daemons that start a session of their own are not covered.`

/** Returns the owner name shown to other clients: `--id`, or `host:pid`. */
export function ownId(given: string | undefined): string {
  return given ?? `${hostname()}:${String(process.pid)}`
}

/** Runs the program, and returns its exit code; 1 if the ownership was lost. */
export async function runOwned(
  invocation: Invocation,
  session: Session,
  { signal, token }: Pick<Owner, 'signal' | 'token'>,
): Promise<number> {
  const { program, screen } = invocation
  const code = await runSupervised(invocation, {
    environment: { CONCLAVE_TOKEN: String(token) },
    lost: signal,
    // The program must be dead before another process can get the lock, which is when the session's grace period ends.
    // That period is at most a fifth of the session timeout.
    killAfterMs: Math.min(graceMs, session.timeoutMs / 5),
  })
  if (!signal.aborted) return code
  const reason = signal.reason instanceof Error ? `: ${signal.reason.message}` : ''
  screen.note(
    onOneLine(`conclave: ended ${program[0] ?? ''}, because its ownership is lost${reason}`),
  )
  return exitCodes.refused
}

/** Runs the program, then releases the lock or the leadership. */
export async function runAndRelease(
  invocation: Invocation,
  session: Session,
  held: Pick<HeldLock, 'signal' | 'token' | 'release'>,
): Promise<number> {
  try {
    return await runOwned(invocation, session, held)
  } finally {
    try {
      await whileResponsive(session, invocation.limits, () => held.release())
    } catch (error) {
      await abandon(session, error)
    }
  }
}

/** Gives up on a release that timed out, preserving the program's exit code. Session expiry frees the lock instead. */
async function abandon(session: Session, error: unknown): Promise<void> {
  if (!(error instanceof Unanswered)) throw error
  await session.close({ timeoutMs: 1 }).catch(() => undefined)
}
