/** All commands, in the order of the help. */
import type { CommandGroup } from '../frame/help.ts'
import { shellOver } from '../shell/shell.ts'
import { backup, check, importCommand, inspect } from './backups/backup.ts'
import { dump, load } from './backups/dump.ts'
import { backups } from './backups/history.ts'
import { recover, restore } from './backups/restore.ts'
import { salvage } from './backups/salvage.ts'
import { completionOver } from './completion.ts'
import { doctor } from './doctor/doctor.ts'
import { handover } from './ensemble/handover.ts'
import { health } from './ensemble/health.ts'
import { jobs } from './ensemble/jobs.ts'
import { locks, unlock } from './ensemble/locks.ts'
import { maps } from './ensemble/maps.ts'
import { members } from './ensemble/members.ts'
import { outbox } from './ensemble/outbox.ts'
import { queues } from './ensemble/queues/queues.ts'
import { sessions } from './ensemble/sessions.ts'
import { status } from './ensemble/status.ts'
import { follow } from './owners/follow.ts'
import { lead } from './owners/lead.ts'
import { lock } from './owners/lock.ts'
import { once } from './owners/once.ts'
import { serve } from './serve.ts'
import { getAcl, setAcl } from './znodes/acl.ts'
import { create } from './znodes/create.ts'
import { du } from './znodes/du.ts'
import { find } from './znodes/find.ts'
import { get } from './znodes/get.ts'
import { ls } from './znodes/ls.ts'
import { getQuota, setQuota } from './znodes/quota.ts'
import { rm } from './znodes/rm.ts'
import { set } from './znodes/set.ts'
import { stat } from './znodes/stat.ts'
import { tree } from './znodes/tree.ts'
import { watch } from './znodes/watch.ts'

const groups: readonly CommandGroup[] = [
  { title: 'Znodes', commands: [get, ls, tree, stat, set, create, rm, watch, follow, find, du] },
  { title: 'ACLs and quotas', commands: [getAcl, setAcl, getQuota, setQuota] },
  { title: 'Programs that only one process may run', commands: [lock, lead, once] },
  {
    title: 'The ensemble',
    commands: [
      status,
      health,
      members,
      sessions,
      locks,
      unlock,
      jobs,
      queues,
      outbox,
      maps,
      handover,
      doctor,
    ],
  },
  {
    title: 'Backups',
    commands: [
      backup,
      backups,
      restore,
      recover,
      inspect,
      check,
      salvage,
      dump,
      load,
      importCommand,
    ],
  },
]

const tools = [shellOver(groups), serve]

export const commandGroups: readonly CommandGroup[] = [
  ...groups,
  {
    title: 'Peers and tools',
    commands: [...tools, completionOver([...groups, { title: '', commands: tools }])],
  },
]
