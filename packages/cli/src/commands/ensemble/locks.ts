/** `conclave locks`: who has which lock, leads, runs a job, or has partitions. */
import type { JobState, LockState, Overview, PartitionsState } from 'conclave/recipes'
import { defineCommand } from '../../frame/command.ts'
import { whileAnswered } from '../../frame/silence.ts'
import { jsonLine, tableOf, timeText } from '../../text/printable.ts'
import { zxidText } from '../../text/znode-text.ts'
import { pathFrom } from '../znodes/walk-flags.ts'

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
  async run({ values: [given = '/'], ensemble, limits, screen, isJson }) {
    const reader = await ensemble.reader()
    const { overview } = await import('conclave/recipes')
    const found = await whileAnswered(reader, limits, (signal) =>
      overview(reader, { path: pathFrom(given), signal }),
    )
    if (!found.isComplete) {
      screen.note(`read only ${String(found.znodeCount)} znodes: pass a path for the others`)
    }
    await screen.write(isJson ? jsonLine({ ...found, zxid: zxidText(found.zxid) }) : textOf(found))
    return undefined
  },
})

function textOf({ locks: held, jobs, partitions }: Overview): string {
  const tables = [
    [['LOCK', 'KIND', 'OWNER', 'SINCE', 'TOKEN', 'WAITING'], held.flatMap(rowsOfLock)],
    [['JOB', 'LAST RUN', 'BY', 'BEGAN', 'NEXT'], jobs.map(rowOfJob)],
    [['PARTITIONS', 'OWNER', 'HAS'], partitions.flatMap(rowsOfPartitions)],
  ] as const
  const shown = tables.filter(([, rows]) => rows.length > 0)
  if (shown.length === 0) return 'nobody has a lock, and there are no jobs and partitions\n'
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
