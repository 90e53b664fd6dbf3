/** `conclave shell`: many commands in one session, from a terminal or a pipe. */
import { createInterface } from 'node:readline'
import { Readable } from 'node:stream'
import { inUtf8, isMisread, misreadAdvice } from 'conclave/internal-text'
import { reasonOf, UsageError } from '../configuration/usage.ts'
import { defineCommand, type Command, type Invocation } from '../frame/command.ts'
import { exitCodes } from '../frame/exit-codes.ts'
import { findCommand } from '../frame/find-command.ts'
import { helpOf, overview, type CommandGroup } from '../frame/help.ts'
import { runCommand } from '../frame/run-command.ts'
import { completionsOf } from './line-completion.ts'
import { wordsOf } from './line-words.ts'
import { terminalLines } from './terminal-lines.ts'

/** Returns the command `shell`, which can run all commands of these groups. */
export function shellOver(groups: readonly CommandGroup[]): Command {
  const commands = groups.flatMap((group) => group.commands)
  return defineCommand({
    name: 'shell',
    about: 'Runs many commands in one session',
    details: `On a terminal, Tab completes commands and paths, and the history is in ~/.conclave_history. From a pipe, the shell ends
at the first command that fails, with its exit code. A line that begins with # is a comment.`,
    examples: ['shell --to a:2181,b:2181/app', 'shell < commands.txt'],
    async run(invocation) {
      const { screen, ensemble } = invocation
      const isTerminal = screen.isTerminal && screen.input === process.stdin && process.stdin.isTTY
      if (isTerminal)
        screen.note(`${ensemble.servers}; help lists the commands, exit ends the shell`)
      const lines = isTerminal
        ? terminalLines('conclave> ', (line) => completionsOf(line, commands, ensemble))
        : pipedLines(screen.input)
      for await (const line of lines) {
        const text = line.trim()
        if (text === 'exit' || text === 'quit') break
        if (text === '' || text.startsWith('#')) continue
        if (isMisread(text)) throw new UsageError(`a line of the input ${misreadAdvice}`)
        const code = await runLine(text, groups, commands, invocation)
        if (code !== exitCodes.done && !isTerminal) return code
      }
      return undefined
    },
  })
}

function pipedLines(input: Readable): AsyncIterable<string> {
  const errorOf = (): Error =>
    new UsageError('the input begins as UTF-16, but is cut short or damaged')
  return createInterface({ input: Readable.from(inUtf8(input, errorOf)), crlfDelay: Infinity })
}

/** The stdin of commands in the shell. Reading it fails, because the real stdin carries the next commands. */
async function* noInput(): AsyncGenerator<Uint8Array> {
  yield await Promise.reject(
    new UsageError('the shell reads its lines from stdin; write the value itself, or name a file'),
  )
}

async function runLine(
  text: string,
  groups: readonly CommandGroup[],
  commands: readonly Command[],
  { screen, ensemble, signals, isJson, limits, hasTimeout }: Invocation,
): Promise<number> {
  try {
    const [name = '', ...args] = wordsOf(text)
    if (name === 'help') {
      const [topic] = args
      const help = topic === undefined ? overview(groups) : helpOf(findCommand(commands, topic))
      await screen.write(help)
      return exitCodes.done
    }
    const command = findCommand(commands, name)
    signals.renew()
    const input = Readable.from(noInput())
    const timeoutMs = hasTimeout ? limits.timeoutMs : undefined
    const dependencies = { screen: { ...screen, input }, signals, ensemble, timeoutMs }
    return await runCommand(command, isJson ? ['--json', ...args] : args, dependencies)
  } catch (error) {
    screen.note(`conclave: ${reasonOf(error)}`)
    return exitCodes.misused
  }
}
