/** Recognizes the tail records among the znodes of a copy of the tree, for tools that know no app. */
import { parentOf } from '@conclave/core/internal'
import { textOf } from '../format/stored-json.ts'
import type { OpenTail, TailRecord } from './tail-record.ts'

/** The name of every such znode. */
export const tailZnodeName = 'tail'
const recordPath = new RegExp(`/queues/[^/]+/${tailZnodeName}$`)

export interface CopiedTail extends Pick<OpenTail, 'id' | 'token' | 'previousToken' | 'jobCount'> {
  /** The path of its queue. */
  readonly queue: string
}

/** Returns `undefined` unless the znode is the record of an open tail. */
export function tailIn(path: string, data: Uint8Array): CopiedTail | undefined {
  if (!recordPath.test(path)) return undefined
  try {
    const { open } = JSON.parse(textOf(data)) as TailRecord
    if (typeof open?.id !== 'string') return undefined
    const { id, token, previousToken, jobCount } = open
    return { queue: parentOf(path), id, token, previousToken, jobCount }
  } catch {
    return undefined
  }
}
