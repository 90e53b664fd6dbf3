/** Finds the znode that `app.lock`, `app.lead`, `app.once` or `app.topic` of a service uses for a name. */
import type { Session } from 'conclave'
import type { Invocation, Limits } from '../../frame/command.ts'
import { UsageError } from '../../configuration/usage.ts'
import { creatingSession } from '../../frame/creating-session.ts'
import { onOneLine } from '../../text/printable.ts'
import { pathFrom } from '../znodes/walk-flags.ts'
import { childPath } from '../znodes/walk.ts'

export const appFlag = {
  value: 'PATH',
  about: 'the path that a service has joined; the argument is then a name, as in that service',
} as const

type Folder = 'locks' | 'leaders' | 'once' | 'topics'

interface OwnerFlags {
  readonly app?: string | undefined
  readonly acl?: string | undefined
}

/** Returns the path that the command names, and a session that gives new znodes their ACL. */
export async function ownedZnode(
  invocation: Invocation,
  folder: Folder,
  { app, acl }: OwnerFlags,
): Promise<{ readonly session: Session; readonly path: string }> {
  const { values, ensemble, limits, screen } = invocation
  const [given = ''] = values
  const session = await creatingSession(ensemble, acl)
  if (app === undefined) {
    await checkPath(invocation, session, folder, given)
    return { session, path: given }
  }
  // A mistyped path or name would give a lock that excludes nobody.
  const joined = pathFrom(app)
  const parent = childPath(joined, folder)
  if (given.startsWith(`${parent}/`)) {
    throw new UsageError(onOneLine(`${given} is a path, not a name: leave out --app`))
  }
  if ((await session.exists(joined, { ...limits, read: 'linearizable' })) === undefined) {
    throw new UsageError(
      onOneLine(`--app: no service has joined ${joined}; conclave ls / lists the paths`),
    )
  }
  if (!(await hasMembers(session, joined, limits))) {
    screen.note(
      onOneLine(`warning: --app: ${joined} has no members; is it the path that the service joins?`),
    )
  }
  const path = await pathOf(joined, folder, given)
  if (acl !== undefined) return { session, path }
  const model = (await session.exists(parent, limits)) === undefined ? joined : parent
  return { session: await withAclOf(session, model, limits), path }
}

/** Refuses a name. Warns of a path that looks like a name of a service, but is another znode. */
async function checkPath(
  { limits, screen }: Invocation,
  session: Session,
  folder: Folder,
  given: string,
): Promise<void> {
  if (!given.startsWith('/')) {
    throw new UsageError(
      onOneLine(`${given} is no path: begin it with /, or pass --app with the path of the service`),
    )
  }
  const [, above, name] =
    new RegExp(`^(.*?)/${folder}/(.*(?:/|%(?![\\dA-F]{2})).*)$`).exec(given) ?? []
  if (above === undefined || name === undefined) return
  const joined = above || '/'
  if (!(await hasMembers(session, joined, limits))) return
  screen.note(
    onOneLine(
      `warning: this does not exclude the service at ${joined}, where ${name} is ${await pathOf(joined, folder, name)}; for that, write ${name} --app ${joined}`,
    ),
  )
}

async function pathOf(joined: string, folder: Folder, name: string): Promise<string> {
  const { encodeName } = await import('conclave/recipes')
  return childPath(childPath(joined, folder), encodeName(name, 'the argument'))
}

async function hasMembers(session: Session, joined: string, limits: Limits): Promise<boolean> {
  const found = await session.exists(childPath(joined, 'members'), limits).catch(() => 'protected')
  return found !== undefined
}

/** Children inherit no ACL. With the open one, everybody could delete a lock or a `once` of a protected service. */
async function withAclOf(session: Session, path: string, limits: Limits): Promise<Session> {
  const { acl } = await session.getAcl(path, limits)
  if (acl.some(({ scheme, id }) => scheme === 'digest' && id.endsWith(':x'))) {
    throw new UsageError(
      onOneLine(
        `this session may not see the password hashes in the ACL of ${path}, which new znodes need: pass the ACL of the service as --acl`,
      ),
    )
  }
  const { withDefaultAcl } = await import('conclave')
  return withDefaultAcl(session, acl)
}
