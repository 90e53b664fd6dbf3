/**
 * Scans the tree for locks, jobs and partitions, and looks them up by name, for `jobs`, `locks` and `unlock`. Warns
 * about znodes that it could not read.
 */
import type { Overview, Place } from 'conclave/recipes'
import { suggestion, UsageError } from '../../configuration/usage.ts'
import type { Invocation } from '../../frame/command.ts'
import { whileResponsive } from '../../frame/silence.ts'
import { onOneLine } from '../../text/printable.ts'
import { pathFrom } from '../znodes/walk-flags.ts'

/**
 * The highest limit that `overview` accepts. That is affordable, because the scan keeps only the recipes' znodes in
 * memory.
 */
const maxZnodes = 10_000_000
const maxNotes = 5

export async function readOverview(
  { ensemble, limits, screen }: Invocation,
  path: string,
): Promise<Overview> {
  const reader = await ensemble.reader()
  const { overview } = await import('conclave/recipes')
  const found = await whileResponsive(reader, limits, (signal) =>
    overview(reader, { path, maxZnodes, signal }),
  )
  if (!found.isComplete) {
    screen.note(`read only ${String(found.znodeCount)} znodes: pass a path for the others`)
  }
  const { unreadable } = found
  for (const { path: parent, count } of unreadable.slice(0, maxNotes)) {
    screen.note(
      `left out ${String(count)} of the children of ${onOneLine(parent)}: this session may not read them; pass --auth-file or --jaas-file`,
    )
  }
  if (unreadable.length > maxNotes) {
    screen.note(`left out children of ${String(unreadable.length - maxNotes)} more znodes`)
  }
  return found
}

/** Returns a caveat to append to a "nothing found" message if the scan was incomplete. */
export function incompleteScanSuffix({ isComplete, unreadable }: Overview): string {
  return isComplete && unreadable.length === 0 ? '' : ' in the znodes that could be read'
}

/** A kind of item to look up, such as a job: its label, the command that lists it, and its list in the overview. */
interface Kind<P extends Place> {
  readonly what: string
  readonly command: string
  readonly listOf: (found: Overview) => readonly P[]
  /** Returns a hint if the name belongs to a different kind of item. */
  readonly hintFor?: (found: Overview, given: string) => string | undefined
}

/** Finds an item by path or name, at or below `root` if that is given. Throws a `UsageError` if it is missing or ambiguous. */
export async function findItem<P extends Place>(
  invocation: Invocation,
  given: string,
  { what, command, listOf, hintFor }: Kind<P>,
  root?: string,
): Promise<P> {
  const isPath = given.startsWith('/')
  const wanted = isPath ? pathFrom(given) : given
  const found = await readOverview(invocation, root ?? (isPath ? wanted : '/'))
  const all = listOf(found)
  const places = all.filter((one) => (isPath ? one.path : one.name) === wanted)
  const [place, other] = places
  if (place === undefined) {
    const hint = hintFor?.(found, wanted)
    if (hint !== undefined) throw new UsageError(onOneLine(hint))
    const similar = suggestion(
      given,
      all.map(({ name }) => name),
    )
    throw new UsageError(
      onOneLine(
        `there is no ${what} ${given}${incompleteScanSuffix(found)}${similar}; conclave ${command} lists them`,
      ),
    )
  }
  // A name is known to be unique only if the scan was complete.
  if (isPath || (other === undefined && found.isComplete)) return place
  const paths = places.map(({ path }) => path).join(', ')
  throw new UsageError(
    onOneLine(`more than one ${what} can have the name ${given}; pass its path: ${paths}`),
  )
}
