/**
 * One znode as it will be when all outstanding txns are applied. The leader checks requests against it.
 * outstanding-changes.ts keeps and changes these objects.
 */
import type { Acl } from '../access/acl.ts'
import { noSession, type SessionId } from '../ids.ts'
import type { Znode } from '../tree/znode.ts'
import { zeroZxid, type Zxid } from '../zxid.ts'

/** A write of a znode's data that is not applied yet. */
export interface PendingData {
  readonly data: Uint8Array | null
  readonly mzxid: Zxid
  readonly mtime: number
}

export class PendingZnode {
  readonly path: string
  exists: boolean
  version: number
  createCount: number
  childCount: number
  ephemeralOwner: SessionId
  acl: Acl
  aversion: number
  dataLength: number
  /** The last txn of this leadership that changed the znode. */
  changedAt: Zxid = zeroZxid
  /** `undefined` if the applied tree has the data. */
  written: PendingData | undefined = undefined

  constructor(path: string, znode: Znode | undefined) {
    this.path = path
    this.exists = znode !== undefined
    this.version = znode?.version ?? 0
    this.createCount = znode?.createCount ?? 0
    this.childCount = znode?.numChildren ?? 0
    this.ephemeralOwner = znode?.ephemeralOwner ?? noSession
    this.acl = znode?.acl ?? null
    this.aversion = znode?.aversion ?? 0
    this.dataLength = znode?.dataLength ?? 0
  }
}

/** The state of a znode before a change, to undo it. */
export interface Before {
  readonly znode: PendingZnode
  readonly exists: boolean
  readonly version: number
  readonly createCount: number
  readonly childCount: number
  readonly ephemeralOwner: SessionId
  readonly acl: Acl
  readonly aversion: number
  readonly dataLength: number
  readonly changedAt: Zxid
  readonly written: PendingData | undefined
}

export function beforeOf(znode: PendingZnode): Before {
  return {
    znode,
    exists: znode.exists,
    version: znode.version,
    createCount: znode.createCount,
    childCount: znode.childCount,
    ephemeralOwner: znode.ephemeralOwner,
    acl: znode.acl,
    aversion: znode.aversion,
    dataLength: znode.dataLength,
    changedAt: znode.changedAt,
    written: znode.written,
  }
}
