/** Finds the znode that `app.lock`, `app.lead` or `app.once` of a service uses for a name. */
import type { Session } from 'conclave'
import type { Invocation } from '../../frame/command.ts'
import { UsageError } from '../../configuration/usage.ts'
import { onOneLine } from '../../text/printable.ts'
import { pathFrom } from '../znodes/walk-flags.ts'
import { childPath } from '../znodes/walk.ts'

export const appFlag = {
  value: 'PATH',
  about: 'the path that a service has joined; the argument is then a name, as in that service',
} as const

type Folder = 'locks' | 'leaders' | 'once'

/** Returns the path that the command names. Warns if it looks like a name of a service, but is another znode. */
export async function ownedPath(
  { values: [given = ''], limits, screen }: Invocation,
  session: Session,
  folder: Folder,
  app: string | undefined,
): Promise<string> {
  const { encodeName } = await import('conclave/recipes')
  const pathOf = (joined: string, name: string): string =>
    childPath(childPath(joined, folder), encodeName(name, 'the argument'))
  if (app !== undefined) {
    const joined = pathFrom(app)
    // A mistyped path would give a lock that excludes nobody.
    if ((await session.exists(joined, { ...limits, read: 'linearizable' })) !== undefined) {
      return pathOf(joined, given)
    }
    throw new UsageError(
      onOneLine(`--app: no service has joined ${joined}; conclave ls / lists the paths`),
    )
  }
  if (!given.startsWith('/')) {
    throw new UsageError(
      onOneLine(`${given} is no path: begin it with /, or pass --app with the path of the service`),
    )
  }
  const [, above, name] =
    new RegExp(`^(.*?)/${folder}/(.*(?:/|%(?![\\dA-F]{2})).*)$`).exec(given) ?? []
  if (above === undefined || name === undefined) return given
  const members = await session.exists(`${above}/members`, limits).catch(() => 'protected')
  if (members !== undefined) {
    const joined = above || '/'
    screen.note(
      onOneLine(
        `warning: this does not exclude the service at ${joined}, where ${name} is ${pathOf(joined, name)}; for that, write ${name} --app ${joined}`,
      ),
    )
  }
  return given
}
