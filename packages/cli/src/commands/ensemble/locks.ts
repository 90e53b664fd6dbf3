/**
 * `conclave locks` lists the owners of locks, leaderships, jobs and partitions. `conclave unlock` force-releases a
 * lock.
 */
import type { JobState, LockState, Overview, PartitionsState } from 'conclave/recipes'
import { UsageError } from '../../configuration/usage.ts'
import { defineCommand } from '../../frame/command.ts'
import { jsonLine, onOneLine, tableOf, timeText } from '../../text/printable.ts'
import { zxidText } from '../../text/znode-text.ts'
import { appFlag, resolveName } from '../owners/app-path.ts'
import { pathFrom } from '../znodes/walk-flags.ts'
import { incompleteScanSuffix, findItem, readOverview } from './read-overview.ts'

export const locks = defineCommand({
  name: 'locks',
  about: 'Shows who has locks, leads, runs jobs and has partitions',
  form: '[PATH]',
  flags: { app: { value: 'PATH', about: 'the path that a service has joined; the same as PATH' } },
  details: `SINCE is when the owner asked for the lock. TOKEN is its fencing token. It also knows the locks of kazoo and Curator.`,
  examples: [
    'locks',
    'locks /shop',
    "locks --json | jq -r '.locks[] | select(.waiters != []) | .path'",
  ],
  async run(invocation) {
    const { values, flags, screen, isJson } = invocation
    if (flags.app !== undefined && values.length > 0)
      throw new UsageError('write locks PATH, or locks --app PATH')
    const found = await readOverview(invocation, pathFrom(flags.app ?? values[0] ?? '/'))
    await screen.write(isJson ? jsonLine({ ...found, zxid: zxidText(found.zxid) }) : textOf(found))
    return undefined
  },
})

export const unlock = defineCommand({
  name: 'unlock',
  about: 'Takes a lock from a holder that hangs',
  form: 'LOCK',
  flags: { app: appFlag },
  details: `LOCK is the name that a service uses, or the path. The signal of the holder aborts, and the next in line gets the lock at once:
only the fencing token keeps out a holder that continues. All readers of a read/write lock lose it.`,
  examples: ['unlock invoice/7', 'unlock invoice/7 --app /shop', 'unlock /locks/backup'],
  isWriting: true,
  async run(invocation) {
    const { values, flags, ensemble, limits, screen, isJson } = invocation
    const held = { what: 'held lock', command: 'locks', listOf: (found: Overview) => found.locks }
    const named =
      flags.app === undefined
        ? undefined
        : await resolveName(invocation, await ensemble.session(), 'locks', flags.app)
    const given = named?.path ?? values[0] ?? ''
    const { path, layout, kind } = await findItem(invocation, given, held, named?.joined)
    if (kind === 'semaphore' || kind === 'leadership') {
      throw new UsageError(
        onOneLine(
          `${path} is a ${kind}, not a lock: stop its holder, or delete its znode there with conclave rm`,
        ),
      )
    }
    const { Lock } = await import('conclave/recipes')
    const holders = await new Lock(await ensemble.session(), path, { layout }).forceRelease(limits)
    const from = holders.map(({ id }) => id)
    const text =
      from.length === 0 ? `${path} was free already` : `took ${path} from ${from.join(', ')}`
    await screen.write(isJson ? jsonLine({ path, from }) : `${onOneLine(text)}\n`)
    return undefined
  },
})

function textOf(found: Overview): string {
  const { locks: held, jobs, schedules } = found
  // Hide the partitions that stored schedules use internally. `conclave jobs` shows the schedules.
  const buckets = new Set(schedules.map(({ path }) => `${path}/buckets`))
  const partitions = found.partitions.filter(({ path }) => !buckets.has(path))
  const tables = [
    [['LOCK', 'KIND', 'OWNER', 'SINCE', 'TOKEN', 'WAITING'], held.flatMap(rowsOfLock)],
    [['JOB', 'LAST RUN', 'BY', 'BEGAN', 'NEXT'], jobs.map(rowOfJob)],
    [['PARTITIONS', 'OWNER', 'HAS'], partitions.flatMap(rowsOfPartitions)],
  ] as const
  const shown = tables.filter(([, rows]) => rows.length > 0)
  if (shown.length === 0) {
    const rest = schedules.length > 0 ? '; `conclave jobs` shows the stored schedules' : ''
    return `nobody has a lock, and there are no jobs and partitions${incompleteScanSuffix(found)}${rest}\n`
  }
  return shown.map(([heading, rows]) => tableOf(rows, heading)).join('\n')
}

/** A lock with several owners has a row for each. */
function rowsOfLock({ path, kind, owners, waiters }: LockState): readonly (readonly string[])[] {
  return owners.map(({ name, sinceMs, token }, index) => {
    const waiting = index === 0 ? waiters.map((one) => one.name).join(' ') : ''
    return [path, kind, name, timeText(sinceMs), token, waiting]
  })
}

function rowOfJob({ path, state, by, startedMs, nextMs }: JobState): readonly string[] {
  return [path, state, by === '' ? '-' : by, timeText(startedMs), timeText(nextMs)]
}

function rowsOfPartitions({
  path,
  members,
  free,
}: PartitionsState): readonly (readonly string[])[] {
  const owned = members.map(({ name, partitions }) => [path, name, partitions.join(' ')])
  return free.length === 0 ? owned : [...owned, [path, '-', free.join(' ')]]
}
