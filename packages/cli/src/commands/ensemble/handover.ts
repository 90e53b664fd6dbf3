/** `conclave handover`: transfers leadership to another peer, for example before a restart. */
import { UsageError } from '../../configuration/usage.ts'
import { wholeNumber } from '../../frame/arguments.ts'
import { defineCommand } from '../../frame/command.ts'
import { exitCodes } from '../../frame/exit-codes.ts'
import { jsonLine } from '../../text/printable.ts'
import type { StatusJson } from './peer-source.ts'

export const handover = defineCommand({
  name: 'handover',
  about: 'Lets another peer lead',
  form: '[ID] --dir DIRECTORY',
  details: `No write and no session is lost. Without ID, the others elect the new leader. If the peer in --dir does not lead, nothing
changes. The exit code is 1 if no other peer could take over, or if another one than ID leads.`,
  examples: ['handover --dir data', 'handover 2 --dir data'],
  isWriting: true,
  async run({ values: [id], ensemble: { directory }, limits, screen, isJson }) {
    const to = wholeNumber(id, 'ID', 1)
    if (directory === undefined) {
      throw new UsageError('handover needs the directory of the leader on this machine: --dir')
    }
    const before = (await directory.ask({ path: '/v1/status', ...limits })) as StatusJson
    const wasLeader = before.role === 'leader'
    const body = { timeoutMs: limits.timeoutMs, ...(to === undefined ? {} : { to }) }
    const question = { path: '/v1/handover', body, ...limits }
    const after = wasLeader ? ((await directory.ask(question)) as StatusJson) : before
    const { leader, epoch } = after
    if (isJson) await screen.write(jsonLine({ leader: leader ?? null, epoch }))
    else await screen.write(`${sentenceOf(after, wasLeader)}\n`)
    const isWanted = to === undefined || leader === to
    if (!isWanted && leader !== undefined) screen.note(adviceFor(to, leader, wasLeader))
    const hasFailed = leader === undefined || !isWanted || (wasLeader && leader === after.id)
    return hasFailed ? exitCodes.refused : exitCodes.done
  },
})

/** Returns advice for when the requested peer did not become leader. */
function adviceFor(to: number, leader: number, wasLeader: boolean): string {
  return wasLeader
    ? `peer ${String(to)} failed meanwhile, or a voter runs a version that does not know successors: try again after the upgrade`
    : `only the leader can hand over to peer ${String(to)}: pass the directory of peer ${String(leader)}`
}

function sentenceOf({ id, leader }: StatusJson, wasLeader: boolean): string {
  if (leader === undefined) return 'no peer leads'
  if (wasLeader && leader === id) return `peer ${String(id)} leads again: no other peer could`
  return `peer ${String(leader)} leads ${wasLeader ? 'now' : 'already'}`
}
