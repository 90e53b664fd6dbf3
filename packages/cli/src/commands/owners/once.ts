/** `conclave once`: runs a program that must succeed only once, such as a migration. */
import type { Owner } from 'conclave/recipes'
import { secondsFlag } from '../../configuration/usage.ts'
import { defineCommand } from '../../frame/command.ts'
import { whileWaiting } from '../../frame/silence.ts'
import { aclFlag } from '../../text/znode-text.ts'
import { onOneLine } from '../../text/printable.ts'
import { appFlag, resolveZnode } from './app-path.ts'
import { idFlag, ownerDetails, ownId, runOwned } from './owned-program.ts'

/** Marks the run as failed, so that a later `once` runs the program again. */
class FailedProgram extends Error {
  override readonly name = 'FailedProgram'
}

export const once = defineCommand({
  name: 'once',
  about: 'Runs a program, unless it has succeeded before',
  form: 'PATH',
  flags: {
    keep: { value: 'SECONDS', about: 'forget after so long that it has succeeded; default: never' },
    durable: { about: 'wait until the shared storage has the claim, and later the success' },
    app: appFlag,
    id: idFlag,
    acl: aclFlag,
  },
  program: 'required',
  details: `While another process runs it, the command waits. After a failure it runs again.\n${ownerDetails}`,
  examples: ['once /once/migration-42 -- ./migrate.sh', 'rm /once/migration-42 --recursive'],
  async run(invocation) {
    const { flags, screen } = invocation
    const keepMs = flags.keep === undefined ? undefined : secondsFlag(flags.keep, '--keep')
    const { session, path } = await resolveZnode(invocation, 'once', flags)
    const { Once } = await import('conclave/recipes')
    const one = new Once(session, path, { id: ownId(flags.id) })
    let code: number | undefined
    let isRunning = false
    const run = async (owner: Owner): Promise<void> => {
      isRunning = true
      code = await runOwned(invocation, session, owner).finally(() => (isRunning = false))
      if (code !== 0) throw new FailedProgram(`exit code ${String(code)}`)
    }
    try {
      // Suspend `--timeout` while the program runs. During an outage, the session timeout stops it instead.
      await whileWaiting(
        session,
        invocation,
        (signal) => one.run(run, { signal, keepMs, durable: flags.durable }),
        () => isRunning,
      )
    } catch (error) {
      if (code === undefined || !(error instanceof FailedProgram)) throw error
    }
    if (code === undefined) screen.note(onOneLine(`${path} has succeeded before`))
    return code ?? 0
  },
})
