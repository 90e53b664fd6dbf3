/** `conclave backups restore-map`: copies a map back from an earlier time. Without `--force`, it only counts the keys. */
import type { Session } from 'conclave'
import type { CopiedKeys, RestoredMap } from 'conclave/backup'
import { UsageError } from '../../configuration/usage.ts'
import type { Invocation } from '../../frame/command.ts'
import { creatingSession } from '../../frame/creating-session.ts'
import { jsonLine, onOneLine, tableOf } from '../../text/printable.ts'
import { withAclOf } from '../owners/app-path.ts'
import { pathFrom } from '../znodes/walk-flags.ts'

interface MapFlags {
  readonly force: boolean
  readonly overwrite: boolean
  readonly acl: string | undefined
}

export async function restoreMapAt(
  at: Date,
  invocation: Invocation,
  { force, overwrite, acl }: MapFlags,
): Promise<void> {
  const { values, ensemble, limits, screen, isJson } = invocation
  const [, url = '', map = ''] = values
  if (!map.startsWith('/'))
    throw new UsageError(
      onOneLine(`${map} is no path: write the path of the map, such as /shop/maps/${map}`),
    )
  const path = pathFrom(map)
  const session = await sessionFor(invocation, path, acl)
  const { restoreMap } = await import('conclave/backup')
  let copiedCount = 0
  const onProgress = ({ added, replaced, kept, unchanged, expired }: CopiedKeys): void => {
    copiedCount = added + replaced
    screen.progress(`${String(copiedCount + kept + unchanged + expired)} keys`)
  }
  const options = { ...limits, path, at, overwrite, dryRun: !force, onProgress }
  const restored = await restoreMap(url, session, options)
    .finally(() => screen.progress(''))
    .catch((error: unknown) => {
      const isUnknown = (Object(error) as { readonly outcome?: unknown }).outcome === 'unknown'
      if (force && (copiedCount > 0 || isUnknown || limits.signal.aborted))
        screen.note(
          `at least ${String(copiedCount)} keys are copied: run the command again with --at ${at.toISOString()} for the rest`,
        )
      throw error
    })
  const text = reportOf(restored, `${path} at ${ensemble.servers}`, force)
  await screen.write(isJson ? jsonLine({ ...restored, restored: force }) : text)
  // An age such as 15m means a later time in the next command, which may be after the damage.
  if (!force)
    throw new UsageError(
      `nothing has changed: to copy these keys, pass --at ${at.toISOString()} --force`,
    )
}

/** Returns a session whose new znodes get `acl`, or else the ACL of the map or of its closest ancestor that exists. */
async function sessionFor(
  { ensemble, limits }: Invocation,
  path: string,
  acl: string | undefined,
): Promise<Session> {
  const session = await creatingSession(ensemble, acl)
  if (acl !== undefined) return session
  let closest = path
  while ((await session.exists(closest, { ...limits, read: 'linearizable' })) === undefined)
    closest = closest.slice(0, closest.lastIndexOf('/')) || '/'
  return withAclOf(session, closest, limits)
}

function reportOf(restored: RestoredMap, target: string, isDone: boolean): string {
  const { upTo, added, replaced, kept, unchanged, expired } = restored
  return tableOf([
    ['from', `the data up to ${upTo.toISOString()}`],
    ['into', target],
    [isDone ? 'added' : 'to add', `${String(added)} missing keys`],
    [isDone ? 'replaced' : 'to replace', `${String(replaced)} values that have changed since`],
    ['kept', `${String(kept)} values that have changed since; --overwrite replaces them`],
    ['unchanged', `${String(unchanged)} keys`],
    ['left out', `${String(expired)} keys that have expired`],
  ])
}
