/** Runs one command: parses its arguments, opens and closes the session, and turns errors into exit codes. */
import { withoutPasswordsOf } from '../configuration/place-url.ts'
import { secondsFlag, UsageError } from '../configuration/usage.ts'
import { onOneLine } from '../text/printable.ts'
import { parseArguments } from './arguments.ts'
import type { Command, Ensemble } from './command.ts'
import { Connection } from './connection.ts'
import { explanationOf } from './explanation.ts'
import { exitCodeOf, exitCodes } from './exit-codes.ts'
import { helpOf } from './help.ts'
import { Interruption, type Signals } from './process-signals.ts'
import type { Screen } from './screen.ts'

/** The environment in which a command runs. */
export interface Dependencies {
  readonly screen: Screen
  readonly signals: Signals
  /** The ensemble of `conclave shell`. Without it, the command connects by itself. */
  readonly ensemble?: Ensemble
  /** The `--timeout` of the shell, if it has one. */
  readonly timeoutMs?: number | undefined
}

const defaultTimeoutMs = 10_000
/** A short limit for closing the session after a timeout, so that the user does not wait the full timeout twice. */
const lastAttemptMs = 250

/** Runs a command, and returns its exit code. */
export async function runCommand(
  command: Command,
  args: readonly string[],
  { screen: plainScreen, signals, ensemble, timeoutMs: shellTimeoutMs }: Dependencies,
): Promise<number> {
  const screen = safeScreenFor(args, plainScreen)
  let connection: Connection | undefined
  let closingMs = defaultTimeoutMs
  const withAdvice = (code: number): number => {
    const advice = connection?.advice
    if (code === exitCodes.unreached && advice !== undefined) screen.note(advice)
    return code
  }
  try {
    const { common, ...given } = parseArguments(command, args)
    if (common.help) {
      await screen.write(helpOf(command))
      return exitCodes.done
    }
    // A command in the shell cannot target another ensemble. But some, such as `restore`, have their own `--dir`.
    const isElsewhere = common.to !== undefined || common.dir !== undefined
    if (ensemble !== undefined && isElsewhere && !('dir' in command.flags)) {
      throw new UsageError(
        `the shell uses ${ensemble.servers}; start another one for --to or --dir`,
      )
    }
    const givenMs =
      common.timeout === undefined ? shellTimeoutMs : secondsFlag(common.timeout, '--timeout')
    const timeoutMs = givenMs ?? defaultTimeoutMs
    closingMs = timeoutMs
    const limits = {
      timeoutMs,
      // A getter, because `conclave shell` replaces the signal between commands.
      get signal() {
        return signals.ending
      },
    }
    const flags = isElsewhere ? common : { ...common, to: command.impliedTo?.(given.values) }
    const target = ensemble?.within(limits) ?? (connection = new Connection(flags, limits))
    const code = await command.run({
      ...given,
      isJson: common.json,
      screen,
      limits,
      hasTimeout: givenMs !== undefined,
      signals,
      ensemble: target,
      isInShell: ensemble !== undefined,
    })
    return withAdvice(code ?? interruptedCode(signals) ?? exitCodes.done)
  } catch (error) {
    const errorCode = (error as { readonly code?: unknown } | null)?.code
    // The reader, such as `head`, closed the pipe. That is not a failure.
    if (errorCode === 'EPIPE') return exitCodes.done
    if (errorCode === 'TIMEOUT') closingMs = Math.min(closingMs, lastAttemptMs)
    const code = interruptedCode(signals)
    if (code !== undefined) return code
    const text = withoutPasswordsOf(args, `conclave: ${explanationOf(error, command.name)}`)
    // Only advice on usage has line breaks of its own.
    for (const line of error instanceof UsageError ? text.split('\n') : [text]) screen.note(line)
    return withAdvice(exitCodeOf(error, command.isWriting === true))
  } finally {
    await connection?.close(closingMs)
  }
}

/** Returns the exit code of the signal that has ended the command; `undefined` if none has. */
function interruptedCode({ ending }: Signals): number | undefined {
  const reason: unknown = ending.aborted ? ending.reason : undefined
  return reason instanceof Interruption ? reason.exitCode : undefined
}

/**
 * Hides passwords, and keeps each note on one line.
 * Stdout has the user's data, which may be such a URL on purpose. Only the value of `--dir` gets there by mistake.
 */
function safeScreenFor(args: readonly string[], screen: Screen): Screen {
  const dirs = args.filter((one, at) => one.startsWith('--dir=') || args[at - 1] === '--dir')
  return {
    ...screen,
    note: (text) => screen.note(onOneLine(withoutPasswordsOf(args, text))),
    write: (data) => screen.write(typeof data === 'string' ? withoutPasswordsOf(dirs, data) : data),
  }
}
