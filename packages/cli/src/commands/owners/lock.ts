/** `conclave lock`: runs a program that only one process may run at a time. */
import type { HeldLock, LockOptions } from 'conclave/recipes'
import { secondsFlag } from '../../configuration/usage.ts'
import { defineCommand } from '../../frame/command.ts'
import { exitCodes } from '../../frame/exit-codes.ts'
import { whileResponsive, whileWaiting } from '../../frame/silence.ts'
import { aclFlag } from '../../text/znode-text.ts'
import { onOneLine } from '../../text/printable.ts'
import { appFlag, resolveZnode } from './app-path.ts'
import { idFlag, layoutFlag, ownerDetails, ownId, runAndRelease } from './owned-program.ts'

export const lock = defineCommand({
  name: 'lock',
  about: 'Waits for a lock, and runs a program with it',
  form: 'PATH',
  flags: {
    wait: { value: 'SECONDS', about: 'abort after so long, with exit code 1; 0 does not wait' },
    app: appFlag,
    id: idFlag,
    layout: layoutFlag,
    acl: aclFlag,
  },
  program: 'required',
  details: ownerDetails,
  examples: [
    'lock /locks/backup -- pg_dump shop',
    'lock /locks/backup --wait 0 -- ./backup.sh',
    'lock invoice/7 --app /shop -- ./repair.sh',
  ],
  async run(invocation) {
    const { flags, limits, screen } = invocation
    const waitMs = flags.wait === undefined ? undefined : waitOf(flags.wait)
    const { session, path } = await resolveZnode(invocation, 'locks', flags)
    const { Lock } = await import('conclave/recipes')
    const options = { id: ownId(flags.id), layout: flags.layout as LockOptions['layout'] }
    const one = new Lock(session, path, options)
    const acquire = (signal: AbortSignal): Promise<HeldLock | undefined> =>
      one.acquire({ signal, timeoutMs: waitMs }).catch((error: unknown) => {
        if ((error as { readonly code?: unknown }).code !== 'TIMEOUT') throw error
        return undefined
      })
    const held =
      waitMs === 0
        ? await whileResponsive(session, limits, (signal) => one.tryAcquire({ ...limits, signal }))
        : await whileWaiting(session, invocation, acquire)
    if (held === undefined) {
      const holder = await whileResponsive(session, limits, (signal) => one.holder({ signal }))
      screen.note(onOneLine(`conclave: ${holder?.id ?? 'somebody else'} has the lock ${path}`))
      return exitCodes.refused
    }
    return runAndRelease(invocation, session, held)
  },
})

function waitOf(text: string): number {
  return Number(text) === 0 ? 0 : secondsFlag(text, '--wait')
}
