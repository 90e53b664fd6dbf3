/** The errors for what the lock table refuses. */
import { CoordinationError } from '@conclave/core'
import { maxTableBytes, parentOf, type LockRefusal } from '@conclave/core/internal'

export type Failure = Exclude<LockRefusal, 'taken' | 'znodes' | 'no-folder'>

/** `what` names the call, such as `lock invoice/7`. */
export function refusalError(refusal: Failure, what: string, path: string): CoordinationError {
  const failed = (code: CoordinationError['code'], why: string): CoordinationError =>
    new CoordinationError(code, `${what.slice(0, 200)} was refused: ${why}`, { path })
  switch (refusal) {
    case 'forbidden':
      return failed(
        'NO_AUTH',
        `the ACL of ${parentOf(path)} does not allow it; authenticate as somebody who may read and delete there`,
      )
    case 'bad-path':
      return failed(
        'LIMIT_EXCEEDED',
        `its path has ${String(path.length)} characters, and needs 49 more within maxPathLength; choose a shorter name`,
      )
    case 'session-full':
      return failed(
        'LIMIT_EXCEEDED',
        'this session holds or awaits as many locks as maxSessionEphemerals allows, 20,000 by default; release some',
      )
    case 'table-full':
      return failed(
        'LIMIT_EXCEEDED',
        `the locks that all processes hold or await take ${String(maxTableBytes / 2 ** 20)} MiB, which is the limit; release some, or wait for fewer at a time`,
      )
  }
}
