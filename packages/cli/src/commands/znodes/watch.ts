/** `conclave watch`: prints the changes of a znode or subtree, or runs a program for each, until interrupted. */
import type { Change, Session } from 'conclave'
import { wholeNumber } from '../../frame/arguments.ts'
import { defineCommand, type Invocation } from '../../frame/command.ts'
import { jsonLine, onOneLine } from '../../text/printable.ts'
import { parseZxid, shortValue, valueJson, zxidText } from '../../text/znode-text.ts'
import { runChild } from '../../frame/child-process.ts'
import { whileWaiting } from '../../frame/silence.ts'
import { pathFrom, valuesFlag } from './walk-flags.ts'

const watchFlags = {
  recursive: { about: 'everything below the znode, too' },
  initial: { about: 'begin with the znodes that are there, as snapshot' },
  since: { value: 'ZXID', about: 'begin with the changes after this zxid' },
  count: { value: 'N', about: 'end after N lines' },
  values: valuesFlag,
} as const

export const watch = defineCommand({
  name: 'watch',
  about: 'Prints each change of a znode, or runs a program for it',
  form: 'PATH',
  flags: watchFlags,
  program: 'optional',
  details: `The program gets CONCLAVE_EVENT, CONCLAVE_PATH and CONCLAVE_ZXID, and the value on stdin. Changes wait until it has
ended. A line with gap says that changes are missing there: read again what you need.`,
  examples: [
    'watch /app --recursive',
    'watch /app/settings -- systemctl reload app',
    'watch /app --json',
  ],
  async run(invocation) {
    // Use a fresh session. In `conclave shell`, the shared one would report changes since its last read as a gap.
    const session = await invocation.ensemble.newSession()
    try {
      await whileWaiting(session, invocation, (signal) => showChanges(session, invocation, signal))
      return undefined
    } finally {
      // If closing times out, the session expires later.
      await session.close({ timeoutMs: invocation.limits.timeoutMs }).catch(() => undefined)
    }
  },
})

async function showChanges(
  session: Session,
  { values: [given = ''], flags, program, screen, isJson }: Invocation<typeof watchFlags>,
  signal: AbortSignal,
): Promise<void> {
  const { recursive, initial, since } = flags
  const maxCount = wholeNumber(flags.count, '--count', 1) ?? Infinity
  const options = {
    signal,
    depth: recursive ? ('subtree' as const) : ('node' as const),
    ...(initial ? { initial } : {}),
    ...(since === undefined ? {} : { since: parseZxid(since, '--since') }),
  }
  let count = 0
  for await (const change of session.watch(pathFrom(given), options)) {
    count += 1
    if (program.length === 0) {
      await screen.write(
        isJson ? jsonLine(jsonOf(change, flags.values)) : textOf(change, flags.values),
      )
    } else {
      const code = await runFor(change, program, signal)
      if (code !== 0)
        screen.note(
          `${program[0] ?? ''} ended with ${String(code)}: ${textOf(change, false)}`.trimEnd(),
        )
    }
    if (count >= maxCount) break
  }
}

function jsonOf(change: Change, withValue: boolean): object {
  if (change.type === 'gap') return change
  const { type, path, zxid, data } = change
  const value = withValue && data !== undefined ? { value: valueJson(data) } : {}
  return { type, path, zxid: zxidText(zxid), ...value }
}

function textOf(change: Change, withValue: boolean): string {
  if (change.type === 'gap') return `gap: changes are missing here (${change.reason})\n`
  const { type, path, data } = change
  const value = withValue && data !== undefined ? `  ${shortValue(data)}` : ''
  return `${type} ${onOneLine(path)}${value}`.trimEnd() + '\n'
}

function runFor(change: Change, program: readonly string[], signal: AbortSignal): Promise<number> {
  const isGap = change.type === 'gap'
  return runChild({
    program,
    environment: {
      CONCLAVE_EVENT: change.type,
      CONCLAVE_PATH: isGap ? '' : change.path,
      CONCLAVE_ZXID: isGap ? '' : zxidText(change.zxid),
    },
    input: (isGap ? undefined : change.data) ?? new Uint8Array(),
    signal,
    killAfterMs: 5_000,
  })
}
