/** Applies the `--acl` flag to the session of a command that creates znodes. */
import type { Session } from 'conclave'
import { aclIn } from '../text/znode-text.ts'
import type { Ensemble } from './command.ts'

/** Returns a session with `acl` as its default ACL. An invalid ACL throws a `UsageError` before connecting. */
export async function creatingSession(
  ensemble: Ensemble,
  acl: string | undefined,
): Promise<Session> {
  if (acl === undefined) return ensemble.session()
  const lines = aclIn(acl)
  const { withDefaultAcl } = await import('./sessions.ts')
  return withDefaultAcl(await ensemble.session(), lines)
}
