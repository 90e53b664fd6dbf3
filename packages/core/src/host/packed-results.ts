/**
 * The results of a transaction in a compact form, for the reply cache. As objects, a result with a stat takes 300
 * bytes, and the garbage collector must visit each of them. Here it takes 96.
 */
import type { SessionId } from '../ids.ts'
import type { OperationResult } from '../state/request.ts'
import type { Stat } from '../tree/znode.ts'
import type { Zxid } from '../zxid.ts'

const types = ['create', 'set', 'set-acl', 'delete', 'check'] as const
const statLength = 11

export interface PackedResults {
  /** For each result, the index of its type, and then its stat if it has one. */
  readonly numbers: readonly number[]
  /** The paths of the creates. */
  readonly paths: readonly string[]
}

export function packResults(results: readonly OperationResult[]): PackedResults {
  const numbers: number[] = []
  const paths: string[] = []
  for (const result of results) {
    numbers.push(types.indexOf(result.type))
    if (result.type === 'delete' || result.type === 'check') continue
    if (result.type === 'create') paths.push(result.path)
    const { stat } = result
    numbers.push(stat.czxid, stat.mzxid, stat.pzxid, stat.ctime, stat.mtime, stat.version)
    numbers.push(
      stat.cversion,
      stat.aversion,
      stat.ephemeralOwner,
      stat.dataLength,
      stat.numChildren,
    )
  }
  // An array that has grown by `push` has spare capacity, and its copy has none.
  return { numbers: numbers.slice(), paths }
}

export function unpackResults({ numbers, paths }: PackedResults): OperationResult[] {
  const results: OperationResult[] = []
  let createCount = 0
  for (let at = 0; at < numbers.length; at += 1) {
    const type = types[numbers[at] as number] as OperationResult['type']
    if (type === 'delete' || type === 'check') {
      results.push({ type })
      continue
    }
    const stat = statAt(numbers, at + 1)
    at += statLength
    if (type === 'create') results.push({ type, path: paths[createCount++] as string, stat })
    else results.push({ type, stat })
  }
  return results
}

function statAt(numbers: readonly number[], at: number): Stat {
  const field = (index: number): number => numbers[at + index] as number
  return {
    czxid: field(0) as Zxid,
    mzxid: field(1) as Zxid,
    pzxid: field(2) as Zxid,
    ctime: field(3),
    mtime: field(4),
    version: field(5),
    cversion: field(6),
    aversion: field(7),
    ephemeralOwner: field(8) as SessionId,
    dataLength: field(9),
    numChildren: field(10),
  }
}
