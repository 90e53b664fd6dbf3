/**
 * Decides when a queue may have format 2, which makes every call of a process of 0.12.0 fail. Replicas tell their version
 * through the ensemble, and clients through their znodes among the app's members.
 *
 * A new queue must also survive a rollback. So the data of the folder `queues` records what the app's processes have seen:
 * - `mixed`: a process of 0.12.0.
 * - `upgraded`: no such process since the folder's `mtime`.
 * - `current`: none for an hour, or never.
 */
import type { ScannedZnode, Session } from '@conclave/core'
import { childPath, parentOf } from '@conclave/core/internal'
import { protocolOf } from '../group/member.ts'
import { scanned } from '../support/calls/scanned.ts'
import { textOf } from './format/stored-json.ts'

/** The first version of the protocol whose processes know format 2. */
const formatVersion = 12
const rollbackMs = 3_600_000

export type Rollout = 'mixed' | 'upgraded' | 'current'

/** Looks at the processes of the app that has this folder of queues, and records the result. `nowMs` is the leader's time. */
export async function observeRollout(
  session: Session,
  folder: string,
  nowMs: number,
): Promise<Rollout> {
  const latest = { read: 'linearizable' } as const
  const [[group, ...children], record] = await Promise.all([
    scanned(session, childPath(parentOf(folder), 'members'), 'children', latest),
    session.find(folder, latest),
  ])
  const members = children.filter(({ stat }) => stat.ephemeralOwner !== undefined)
  const versions = [session.commonVersion ?? formatVersion, ...members.map(protocolOf)]
  const isSettled = ({ stat }: Pick<ScannedZnode, 'stat'>): boolean =>
    nowMs - stat.mtime >= rollbackMs
  const recorded = record === undefined ? '' : textOf(record.data)
  let rollout: Rollout = 'upgraded'
  if (versions.some((version) => version < formatVersion)) rollout = 'mixed'
  else if (recorded === 'current') rollout = 'current'
  else if (recorded === 'upgraded' && record !== undefined && isSettled(record)) rollout = 'current'
  // The version of the children counts those that have left too.
  else if (
    recorded === '' &&
    ((group?.stat.cversion ?? 0) === members.length || members.some(isSettled))
  )
    rollout = 'current'
  if (record !== undefined && rollout !== recorded)
    await session.set(folder, rollout, { version: record.stat.version })
  return rollout
}
