/** Reads and revokes the locks of the table. Each function returns `undefined` if the locks of that folder are znodes. */
import type { Session } from '@conclave/core'
import { lockOps, type LockRow } from '@conclave/core/internal'
import { LinkedSignal, orAborted, type Abortable } from '../../support/abort-signals.ts'
import { TableClient } from './table-client.ts'
import { refusalError } from './table-errors.ts'
import type { Question } from './table-questions.ts'

type Rows = Promise<readonly LockRow[] | undefined>

/** A longer path could exceed a frame. As a znode, it gets the error that names its limit. */
const maxPathLength = 100_000

/** Returns true for the paths that an app's locks can have. */
export function mayBeInTable(path: string): boolean {
  return path.length <= maxPathLength && path.endsWith('/locks', path.lastIndexOf('/'))
}

/** Returns the first `count` holders and waiters of a lock, or with 0 its holders. */
export function lookAt(
  session: Session,
  path: string,
  { count, isLocal }: { readonly count: number; readonly isLocal: boolean },
  signal: Abortable,
): Rows {
  const fields = [Math.min(count, Number.MAX_SAFE_INTEGER)]
  const question = { op: lockOps.look, path, fields, isLocal: isLocal || session.readOnly }
  return ask(session, question, signal)
}

/** Returns the holders and waiters of all locks at or below a path, from the copy of the session's peer. */
export async function survey(session: Session, path: string, signal: Abortable): Rows {
  const rows = await ask(session, { op: lockOps.survey, path, fields: [], isLocal: true }, signal)
  const from = session.locks?.root.length
  return rows?.map(([name, owner, token, sinceMs, flags, whole]) => [
    name,
    owner,
    token,
    sinceMs,
    flags,
    whole?.slice(from) ?? '',
  ])
}

/** Takes a lock from its holders up to a token. */
export function revoke(session: Session, path: string, token: number, signal: Abortable): Rows {
  return ask(session, { op: lockOps.revoke, path, fields: [token], isLocal: false }, signal)
}

async function ask(session: Session, question: Question, signal: Abortable): Rows {
  const client = TableClient.of(session)
  if (client === undefined) return undefined
  const released = client.releaseOf(question.path)
  if (released !== undefined) await orAborted(released, signal)
  const { root } = client.line
  const path = root !== '' && question.path === '/' ? root : root + question.path
  const native = signal instanceof LinkedSignal ? signal.signal : signal
  const answer = await client.ask({ ...question, path }, native)
  if (typeof answer !== 'string') return answer
  if (answer === 'znodes' || answer === 'no-folder' || answer === 'taken') return undefined
  throw refusalError(answer, `the call for lock ${question.path}`, question.path)
}
