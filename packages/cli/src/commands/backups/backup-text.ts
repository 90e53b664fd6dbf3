/** What a backup contains, for people and as JSON. */
import type { BackupInfo } from 'conclave/backup'
import { jsonLine, tableOf } from '../../text/printable.ts'
import { zxidText } from '../../text/znode-text.ts'

export function backupJson(info: BackupInfo): string {
  return jsonLine({ ...info, zxid: zxidText(info.zxid) })
}

export function backupText(info: BackupInfo): string {
  const { takenAt, peerId, zxid, znodeCount, sessionCount, members, bytes, sha256 } = info
  const places = members.map(({ id, host, port }) =>
    host === undefined ? String(id) : `${String(id)}=${host}:${String(port)}`,
  )
  return tableOf([
    [
      'taken',
      `${takenAt.toISOString()}, by ${peerId === 0 ? 'an import' : `peer ${String(peerId)}`}`,
    ],
    ['zxid', zxidText(zxid)],
    ['znodes', `${String(znodeCount)}, of ${String(sessionCount)} sessions`],
    ['members', places.join(' ')],
    ['size', `${String(bytes)} bytes`],
    ['sha256', sha256],
  ])
}
