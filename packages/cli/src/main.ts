#!/usr/bin/env node
/** The command `conclave`. Only this file ends the process. */
import { onLines } from './text/printable.ts'
import { surviveClosedOutput } from './log.ts'
import { exitCodes } from './frame/exit-codes.ts'
import { listenForTermination } from './signals.ts'
import { withoutPasswordsOf } from './configuration/place-url.ts'
import { UsageError } from './configuration/usage.ts'

async function run(args: readonly string[]): Promise<number> {
  if (args[0] === 'serve') {
    const termination = listenForTermination()
    // Imported only here, so that the other commands start fast, even if the database cannot be loaded.
    return (await import('./serve.ts')).serve(args.slice(1), termination)
  }
  const { runInProcess } = await import('./commands/in-process.ts')
  return runInProcess(args)
}

surviveClosedOutput()
run(process.argv.slice(2)).then(
  (code) => process.exit(code),
  (error: unknown) => {
    const text = error instanceof Error ? error.message : String(error)
    process.stderr.write(`conclave: ${onLines(withoutPasswordsOf(process.argv, text))}\n`)
    process.exit(error instanceof UsageError ? exitCodes.misused : exitCodes.refused)
  },
)
