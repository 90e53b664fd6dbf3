/** Finds a command by its name. */
import { suggestion, UsageError } from '../configuration/usage.ts'
import { onOneLine } from '../text/printable.ts'
import type { Command } from './command.ts'

/** Returns the command. Throws a `UsageError` that suggests a similar one. */
export function findCommand(commands: readonly Command[], name: string): Command {
  const found = commands.find((one) => one.name === name)
  if (found !== undefined) return found
  const names = commands.map((one) => one.name)
  const similar = suggestion(name, names)
  throw new UsageError(`unknown command ${onOneLine(name)}${similar}; help lists them all`)
}
