/** `conclave create`: a new znode. */
import type { Mode, Session } from 'conclave'
import { secondsFlag, UsageError } from '../../configuration/usage.ts'
import { defineCommand } from '../../frame/command.ts'
import { creatingSession } from '../../frame/creating-session.ts'
import { whileWaiting } from '../../frame/silence.ts'
import { aclFlag } from '../../text/znode-text.ts'
import { fileFlag, valueFrom } from './value-argument.ts'
import { pathFrom } from './walk-flags.ts'
import { written } from './written.ts'

export const create = defineCommand({
  name: 'create',
  about: 'Creates a znode',
  form: 'PATH [VALUE or -]',
  flags: {
    parents: { about: 'create missing parents, too' },
    sequential: { about: 'append a number that grows with each znode' },
    ephemeral: { about: 'delete it with this session: when the command is interrupted' },
    container: { about: 'delete it after its last child' },
    ttl: { value: 'SECONDS', about: 'delete it if it has no children and was not set for so long' },
    file: fileFlag,
    acl: aclFlag,
  },
  examples: [
    'create /app/settings on --parents',
    'create /app/job- "first task" --sequential',
    'create /app/key -',
  ],
  isWriting: true,
  async run({ values: [given = '', argument], flags, ...rest }) {
    const { ensemble, screen, limits, isJson, isInShell } = rest
    const mode = modeOf(flags)
    const data = await valueFrom(argument, flags.file, screen)
    const { parents, sequential } = flags
    const session = await creatingSession(ensemble, flags.acl)
    const options = { ...limits, mode, parents, sequential }
    // Keep a trailing slash for a sequential znode: `/queue/` creates `/queue/0000000000`.
    const path = sequential ? given : pathFrom(given)
    const created = await session.create(path, data, options)
    await screen.write(written(created.path, created.stat.czxid, isJson))
    if (mode !== 'ephemeral' || isInShell) return undefined
    screen.note('the znode is there until this command ends')
    await whileWaiting(session, rest, (signal) => untilEnd(session, signal))
    return undefined
  },
})

function modeOf(flags: {
  readonly ephemeral: boolean
  readonly container: boolean
  readonly ttl: string | undefined
}): Mode {
  const modes: Mode[] = []
  if (flags.ephemeral) modes.push('ephemeral')
  if (flags.container) modes.push('container')
  if (flags.ttl !== undefined) modes.push({ ttlMs: secondsFlag(flags.ttl, '--ttl') })
  if (modes.length > 1) throw new UsageError('pass one of --ephemeral, --container and --ttl')
  return modes[0] ?? 'persistent'
}

/** Resolves when `signal` aborts. Rejects if the session ends before. */
function untilEnd(session: Session, signal: AbortSignal): Promise<void> {
  return new Promise((resolve, reject: (error: Error) => void) => {
    const listen = (one: AbortSignal, then: () => void): void => {
      if (one.aborted) then()
      else one.addEventListener('abort', then, { once: true })
    }
    listen(signal, resolve)
    listen(session.alive, () => reject(session.alive.reason as Error))
  })
}
