/** `conclave locks`: who has which lock, leads, runs a job, or has partitions. */
import type { JobState, LockState, Overview, PartitionsState } from 'conclave/recipes'
import { defineCommand } from '../../frame/command.ts'
import { jsonLine, tableOf, timeText } from '../../text/printable.ts'
import { zxidText } from '../../text/znode-text.ts'
import { pathFrom } from '../znodes/walk-flags.ts'
import { asFarAsRead, readOverview } from './read-overview.ts'

export const locks = defineCommand({
  name: 'locks',
  about: 'Shows who has locks, leads, runs jobs and has partitions',
  form: '[PATH]',
  details: `SINCE is when the owner asked for the lock. TOKEN is its fencing token. It also knows the locks of kazoo and Curator.`,
  examples: [
    'locks',
    'locks /shop',
    "locks --json | jq -r '.locks[] | select(.waiters != []) | .path'",
  ],
  async run(invocation) {
    const { values, screen, isJson } = invocation
    const found = await readOverview(invocation, pathFrom(values[0] ?? '/'))
    await screen.write(isJson ? jsonLine({ ...found, zxid: zxidText(found.zxid) }) : textOf(found))
    return undefined
  },
})

function textOf(found: Overview): string {
  const { locks: held, jobs, partitions } = found
  const tables = [
    [['LOCK', 'KIND', 'OWNER', 'SINCE', 'TOKEN', 'WAITING'], held.flatMap(rowsOfLock)],
    [['JOB', 'LAST RUN', 'BY', 'BEGAN', 'NEXT'], jobs.map(rowOfJob)],
    [['PARTITIONS', 'OWNER', 'HAS'], partitions.flatMap(rowsOfPartitions)],
  ] as const
  const shown = tables.filter(([, rows]) => rows.length > 0)
  if (shown.length === 0) {
    return `nobody has a lock, and there are no jobs and partitions${asFarAsRead(found)}\n`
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
