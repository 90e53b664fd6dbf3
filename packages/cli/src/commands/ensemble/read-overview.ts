/** Reads what the recipes have written, for `jobs` and `locks`, and says what it could not read. */
import type { Overview } from 'conclave/recipes'
import type { Invocation } from '../../frame/command.ts'
import { whileAnswered } from '../../frame/silence.ts'
import { onOneLine } from '../../text/printable.ts'

/** The most that `overview` takes. It keeps nothing of znodes that no recipe has written. */
const maxZnodes = 10_000_000
const maxNotes = 5

export async function readOverview(
  { ensemble, limits, screen }: Invocation,
  path: string,
): Promise<Overview> {
  const reader = await ensemble.reader()
  const { overview } = await import('conclave/recipes')
  const found = await whileAnswered(reader, limits, (signal) =>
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

/** Returns the end of a sentence that says that there is nothing. */
export function asFarAsRead({ isComplete, unreadable }: Overview): string {
  return isComplete && unreadable.length === 0 ? '' : ' in the znodes that could be read'
}
