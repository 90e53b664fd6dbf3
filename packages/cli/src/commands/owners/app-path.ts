/**
 * Resolves the argument of `lock`, `unlock`, `lead`, `once` and `follow` to a znode path. With `--app`, the argument is a
 * name, mapped as the service maps it: `backup --app /shop` is `/shop/locks/backup`, as for `app.lock('backup')`.
 */
import type { Session } from 'conclave'
import type { Invocation, Limits } from '../../frame/command.ts'
import { UsageError } from '../../configuration/usage.ts'
import { creatingSession } from '../../frame/creating-session.ts'
import { shellWord, onOneLine } from '../../text/printable.ts'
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

/** Returns the resolved path, and a session whose default ACL is that of `--acl` or of the app. */
export async function resolveZnode(
  invocation: Invocation,
  folder: Folder,
  { app, acl }: OwnerFlags,
): Promise<{ readonly session: Session; readonly path: string }> {
  const { values, ensemble, limits } = invocation
  const [given = ''] = values
  const session = await creatingSession(ensemble, acl)
  if (app === undefined) {
    await checkPath(invocation, session, folder, given)
    return { session, path: given }
  }
  const { joined, path } = await resolveName(invocation, session, folder, app)
  if (acl !== undefined) return { session, path }
  const parent = childPath(joined, folder)
  const aclSource = (await session.exists(parent, limits)) === undefined ? joined : parent
  return { session: await withAclOf(session, aclSource, limits), path }
}

/** Returns the path of `--app`, and that of the name in the first argument. */
export async function resolveName(
  { values: [given = ''], limits, screen }: Invocation,
  session: Session,
  folder: Folder,
  app: string,
): Promise<{ readonly joined: string; readonly path: string }> {
  // Validate strictly: after a typo, the command would take a different lock than the service.
  const joined = pathFrom(app)
  if (given.startsWith(`${childPath(joined, folder)}/`)) {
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
  return { joined, path: await pathOf(joined, folder, given) }
}

/**
 * Requires an absolute path. Warns if the path looks like a service's lock, but is not encoded like one:
 * `app.lock('invoice/7')` uses `/shop/locks/invoice%2F7`, so `/shop/locks/invoice/7` is a different lock.
 */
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
      `warning: this does not exclude the service at ${joined}, where ${name} is ${await pathOf(joined, folder, name)}; for that, write ${shellWord(name)} --app ${shellWord(joined)}`,
    ),
  )
}

async function pathOf(joined: string, folder: Folder, name: string): Promise<string> {
  const { encodeName } = await import('conclave/internal')
  return childPath(childPath(joined, folder), encodeName(name, 'the argument'))
}

async function hasMembers(session: Session, joined: string, limits: Limits): Promise<boolean> {
  const found = await session.exists(childPath(joined, 'members'), limits).catch(() => 'protected')
  return found !== undefined
}

/**
 * Returns a session that creates znodes with the ACL of `path`. ACLs are not inherited, and the open default would let
 * anyone delete a protected service's lock or `once` record.
 */
export async function withAclOf(session: Session, path: string, limits: Limits): Promise<Session> {
  const { acl } = await session.getAcl(path, limits)
  if (acl.some(({ scheme, id }) => scheme === 'digest' && id.endsWith(':x'))) {
    throw new UsageError(
      onOneLine(
        `this session may not see the password hashes in the ACL of ${path}, which new znodes need: pass the ACL of the service as --acl`,
      ),
    )
  }
  const { withDefaultAcl } = await import('../../frame/sessions.ts')
  return withDefaultAcl(session, acl)
}
