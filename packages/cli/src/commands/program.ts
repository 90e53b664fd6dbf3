/** Dispatches CLI arguments to a command, or prints help or the version. Stdio and signals are injected. */
import { UsageError } from '../configuration/usage.ts'
import { splitCommand } from '../frame/arguments.ts'
import { exitCodes } from '../frame/exit-codes.ts'
import { findCommand } from '../frame/find-command.ts'
import { helpOf, overview } from '../frame/help.ts'
import { runCommand, type Dependencies } from '../frame/run-command.ts'
import { version } from '../frame/version.ts'
import { commandGroups } from './all-commands.ts'

const commands = commandGroups.flatMap((group) => group.commands)

/** Runs `conclave` with these arguments, and returns its exit code. Throws a `UsageError` for an unknown command. */
export async function runProgram(
  args: readonly string[],
  dependencies: Dependencies,
): Promise<number> {
  const { screen } = dependencies
  const { name, rest } = splitCommand(args)
  if (name === undefined && rest.includes('--version')) {
    await screen.write(`conclave ${version}\n`)
    return exitCodes.done
  }
  if (name === undefined) {
    const isAsked = rest.some((one) => one === '--help' || one === '-h')
    if (rest.length > 0 && !isAsked) {
      throw new UsageError('write a command after the flags; conclave help lists them all')
    }
    await screen.write(overview(commandGroups))
    return isAsked ? exitCodes.done : exitCodes.misused
  }
  if (name === 'help') {
    const topic = rest.find((one) => !one.startsWith('-'))
    await screen.write(
      topic === undefined ? overview(commandGroups) : helpOf(findCommand(commands, topic)),
    )
    return exitCodes.done
  }
  return runCommand(findCommand(commands, name), rest, dependencies)
}
