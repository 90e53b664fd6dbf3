/** The session of a command that creates znodes, and has the flag `--acl`. */
import type { Session } from 'conclave'
import { aclIn } from '../text/znode-text.ts'
import type { Ensemble } from './command.ts'

/** Returns the session, which gives new znodes the ACL of the flag. Throws a `UsageError` before it connects. */
export async function creatingSession(
  ensemble: Ensemble,
  acl: string | undefined,
): Promise<Session> {
  if (acl === undefined) return ensemble.session()
  const lines = aclIn(acl)
  const { withDefaultAcl } = await import('conclave')
  return withDefaultAcl(await ensemble.session(), lines)
}
