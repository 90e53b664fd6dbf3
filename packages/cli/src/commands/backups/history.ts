/** `conclave backups`: works with the bucket or folder of the option `backup`. Only `restore-map` needs a peer. */
import type { BackupHistory } from 'conclave/backup'
import { isPlaceUrl } from '../../configuration/place-url.ts'
import { UsageError } from '../../configuration/usage.ts'
import { wallMs } from '../../frame/clock.ts'
import { defineCommand, type Invocation } from '../../frame/command.ts'
import type { Screen } from '../../frame/screen.ts'
import { jsonLine, tableOf } from '../../text/printable.ts'
import { zxidText } from '../../text/znode-text.ts'
import { saveBackup } from './backup-file.ts'
import { prune } from './prune.ts'
import { restoreMapAt } from './restore-map.ts'
import { restoreFile } from './restore-service.ts'
import { tailsFlag } from './tails-flag.ts'

const forms = {
  list: 'list URL',
  rewind: 'rewind URL TIME',
  reset: 'reset URL --force',
  export: 'export URL FILE',
  restore: 'restore URL FILE --force',
  'restore-map': 'restore-map URL MAP --at TIME --force',
  move: 'move URL NEW_URL',
  prune: 'prune URL --force',
}
/** The flags that the other actions refuse. */
const actionsOfFlags = {
  at: ['export', 'restore-map'],
  'min-token': ['restore'],
  overwrite: ['restore-map'],
  acl: ['restore-map'],
  'without-tails': ['export', 'restore', 'rewind', 'move'],
}
const unitMs = { s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 }

const afterChange = `Running replicas stop serving within 10 s. They then restore this data by themselves, unless they have volumes:
replace those by empty ones. Nothing is deleted: to undo this, rewind to the time before it.
`

const afterMove = `The new URL has the data. Roll it out now, with the same secret: replicas that start with it join the running ones.
If the service ends before the rollout, run this command again. No replica can start the service at the old URL any more, but nothing is deleted there.
`

export const backups = defineCommand({
  name: 'backups',
  about: 'Lists, rewinds, resets, exports, restores or moves the data in the shared storage',
  form: 'ACTION URL [VALUE]',
  flags: {
    at: {
      value: 'TIME',
      about: 'with export and restore-map: the data of this time; default for export: the newest',
    },
    name: {
      value: 'NAME',
      about: 'with rewind, reset and restore: a new name of the ensemble; default: the present one',
    },
    force: {
      about: 'confirms reset, restore, restore-map and prune; without it, they change nothing',
    },
    'min-token': {
      value: 'TOKEN',
      about: 'with restore: the highest fencing token that your database has stored',
    },
    overwrite: { about: 'with restore-map: also replace the values that have changed since' },
    acl: {
      value: 'ACL',
      about: 'with restore-map: the ACL of the znodes that it creates; default: that of the map',
    },
    ...tailsFlag,
  },
  details: `URL is the service's shared storage, a database or a bucket: its option ensemble, or backup.
list shows the times that it has kept.
rewind makes the data of TIME the newest, and reset an empty tree; the replicas then restore that.
export writes a file, and restore makes a file the newest data.
restore-map copies the keys that the map at the path MAP had at TIME into the running service. It needs SECRET, and connects to
URL, unless you pass --to or --dir. Without --force, restore and restore-map show what they would do.
move prepares another URL for a rollout of the same service. It makes no copy for tests: replicas there join the running ones.
prune deletes the jobs in the tails of queues that a rewind, a reset or a restore has discarded. Without --force, it lists them.
TIME is a date and time such as 2027-01-31T14:30Z, or how long ago: 90s, 15m, 2h or 1d. Without a zone, it is local time.`,
  examples: [
    'backups list s3://bucket/shop',
    'backups list postgres://shop@db.internal/shop',
    'backups rewind s3://bucket/shop 15m',
    'backups reset s3://bucket/shop --force',
    'backups export s3://bucket/shop monday.backup --at 2027-01-31T14:30Z',
    'backups restore s3://bucket/shop monday.backup --force',
    'backups restore-map s3://bucket/shop /shop/maps/prices --at 15m --force',
    'backups move s3://bucket/shop s3://other-bucket/shop',
  ],
  isWriting: true,
  impliedTo: ([action, url = '']) =>
    action === 'restore-map' && isPlaceUrl(url) ? url : undefined,
  async run(invocation) {
    const {
      values: [action = '', url = '', value],
      flags,
      limits: { signal },
      screen,
      isJson,
    } = invocation
    checkUsage(invocation)
    const library = await import('conclave/backup')
    const change = { name: flags.name, signal }
    const copy = { withoutTails: flags['without-tails'], signal }
    if (action === 'list') {
      const history = await library.listBackups(url, { signal })
      await screen.write(isJson ? jsonLine(history) : historyText(history))
    } else if (action === 'export') {
      const at = flags.at === undefined ? undefined : timeIn(flags.at, screen)
      await saveBackup(library.exportBackup(url, { at, ...copy }), value ?? '', invocation)
    } else if (action === 'restore') {
      await restoreFile(invocation, flags)
    } else if (action === 'restore-map') {
      await restoreMapAt(timeIn(flags.at ?? '', screen), invocation, flags)
    } else if (action === 'prune') {
      await prune(invocation, flags.force)
    } else if (action === 'move') {
      await library.moveBackup(url, value ?? '', copy)
      await screen.write(isJson ? jsonLine({ moved: true }) : afterMove)
    } else if (action === 'rewind') {
      const to = timeIn(value ?? '', screen)
      const { upTo, zxid } = await library.rewindBackup(url, to, { ...change, ...copy })
      const text = `The shared storage now ends at ${upTo.toISOString()}, with zxid ${zxidText(zxid)}.\n${afterChange}`
      await screen.write(isJson ? jsonLine({ upTo, zxid: zxidText(zxid) }) : text)
    } else {
      await library.resetBackup(url, change)
      await screen.write(
        isJson
          ? jsonLine({ reset: true })
          : `The shared storage now has an empty tree.\n${afterChange}`,
      )
    }
    return undefined
  },
})

function checkUsage({ values: [action = '', , value], flags }: Invocation): void {
  if (!Object.hasOwn(forms, action))
    throw new UsageError(`unknown action ${action}; expected ${Object.keys(forms).join(', ')}`)
  const usage = `usage: conclave backups ${forms[action as keyof typeof forms]}`
  for (const [flag, actions] of Object.entries(actionsOfFlags)) {
    const isGiven = flags[flag] === true || typeof flags[flag] === 'string'
    if (isGiven && !actions.includes(action))
      throw new UsageError(`--${flag} goes only with ${actions.join(' and ')}; ${usage}`)
  }
  const needsValue = !['list', 'reset', 'prune'].includes(action)
  const lacksFlag =
    (action === 'reset' && flags['force'] !== true) ||
    (action === 'restore-map' && flags['at'] === undefined)
  if (lacksFlag || needsValue !== (value !== undefined)) throw new UsageError(usage)
}

function timeIn(text: string, screen: Screen): Date {
  const [, count, unit] = /^(\d+)([smhd])$/.exec(text) ?? []
  const isDated = /^\d{4}-\d\d-\d\d[T ]\d\d:\d\d/.test(text)
  const time = new Date(
    isDated ? text : wallMs() - Number(count) * unitMs[unit as keyof typeof unitMs],
  )
  if (Number.isNaN(time.getTime()))
    throw new UsageError(
      `${text} is no time: write 2027-01-31T14:30Z, or how long ago, such as 15m`,
    )
  if (/^[\d-]+[T ][\d:.]+$/.test(text))
    screen.note(`${text} has no zone, so it is local time: ${time.toISOString()} in UTC`)
  return time
}

function historyText({ state, spans }: BackupHistory): string {
  const meaning = {
    empty: 'this URL has no data',
    open: 'an ensemble runs, or has crashed',
    closed: 'the ensemble has stopped, and all its writes are here',
    broken:
      'the head is corrupt or deleted; rewind or reset writes a new one, and needs the --name of the ensemble, if it has one',
    incomplete:
      'objects of the current span were deleted or archived. A running service uploads its data again within minutes; otherwise a restore loses writes, or waits',
  }
  const rows = spans.map(({ from, to, bytes, isCurrent }) => [
    from.toISOString(),
    to.toISOString(),
    String(bytes),
    isCurrent ? 'current' : '',
  ])
  const table = rows.length === 0 ? '' : `\n${tableOf([['FROM', 'TO', 'BYTES', ''], ...rows])}`
  return `${state}: ${meaning[state]}\n${table}`
}
