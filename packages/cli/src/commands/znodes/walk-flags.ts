/** The `--depth` and `--values` flags and the traversal shared by `ls`, `tree`, `find` and `du`. */
import type { Invocation } from '../../frame/command.ts'
import { wholeNumber } from '../../frame/arguments.ts'
import { onOneLine } from '../../text/printable.ts'
import { walk, type FoundZnode } from './walk.ts'

export const depthFlag = { value: 'N', about: 'show N levels below it; default: all' } as const
export const valuesFlag = { about: 'show the values, too' } as const

/** Yields the znodes at and below a path. Warns about znodes that the session may not read. */
export async function* znodesBelow(
  { screen, ensemble, limits }: Invocation,
  path: string,
  { depth, withValues }: { readonly depth: string | undefined; readonly withValues: boolean },
): AsyncGenerator<FoundZnode, undefined> {
  const maxLevel = wholeNumber(depth, '--depth') ?? Infinity
  const reader = await ensemble.reader()
  yield* walk(reader, pathFrom(path), {
    maxLevel,
    withValues,
    limits,
    onHidden: (hidden) =>
      screen.note(`left out ${onOneLine(hidden)}: this session may not read it`),
  })
  return undefined
}

/** Strips the trailing slash that tab completion adds to a path. */
export function pathFrom(text: string): string {
  return text.length > 1 && text.endsWith('/') ? text.slice(0, -1) : text
}
