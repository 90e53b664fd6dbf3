/**
 * C11: the black-box linearizability check. Searches for a total order of all writes and linearizable reads that
 * respects real time and also explains each session's local reads. Uses only times, outcomes, data and versions, and
 * ignores the zxids that the ensemble reports.
 *
 * A search that exceeds its step limit proves nothing, and gives the verdict `unknown`.
 */
import { groupsOf, type Group } from './black-box-operations.ts'
import type { HistoryEntry } from './entry.ts'
import { searchOrder, type SearchResult, type Verdict } from './order-search.ts'
import { describeCall, describeZnode } from './words.ts'
import { performAll, reaper, ZnodeModel, type ZnodeStates } from './znode-states.ts'

export interface BlackBoxOptions {
  /** Maximum number of steps of the search, for one group of znodes. Default: `defaultMaxSteps`. */
  readonly maxSteps?: number | undefined
}

export interface BlackBoxReport {
  /** `violation` if a group has no valid order; otherwise `unknown` if a search has given up. */
  readonly verdict: Verdict
  /** The number of groups of znodes, and of operations on them. */
  readonly groups: number
  readonly operations: number
  readonly steps: number
  /** The paths of the groups whose search has given up. */
  readonly undecided: readonly string[]
  /** An explanation for each group without a valid order. */
  readonly problems: readonly string[]
}

/** Enough for tens of thousands of operations if the answers contain versions. */
export const defaultMaxSteps = 2_000_000

/** Checks a history. It must begin with an empty tree, and contain every write to the tree. */
export function checkBlackBox(
  entries: readonly HistoryEntry[],
  { maxSteps = defaultMaxSteps }: BlackBoxOptions = {},
): BlackBoxReport {
  const groups = groupsOf(entries)
  const problems: string[] = []
  const undecided: string[] = []
  let steps = 0
  let operations = 0
  for (const group of groups) {
    const model = new ZnodeModel(
      group.initial,
      group.operations.map((one) => one.actions),
    )
    const result = searchOrder(group.operations, model, maxSteps)
    steps += result.steps
    operations += group.operations.length
    if (result.verdict === 'violation') problems.push(explain(group, result))
    if (result.verdict === 'unknown') undecided.push(group.paths.join(' '))
  }
  const verdict = verdictOf(problems.length > 0, undecided.length > 0)
  return { verdict, groups: groups.length, operations, steps, undecided, problems }
}

/** Returns the verdict for several groups. A search that has given up is not a pass. */
export function verdictOf(hasProblems: boolean, isUndecided: boolean): Verdict {
  if (hasProblems) return 'violation'
  return isUndecided ? 'unknown' : 'ok'
}

/** Maximum number of operations in an explanation. */
const shownOperations = 12

/**
 * Explains why a group has no valid order: the longest order that was found, and the operations
 * that could come next by time but do not fit.
 */
function explain({ paths, initial, operations }: Group, { order, blocked }: SearchResult): string {
  let znodes: ZnodeStates = initial
  for (const index of order) znodes = performAll(operations[index]?.actions ?? [], znodes) ?? znodes
  const touched = new Set(
    blocked.flatMap((index) =>
      (operations[index]?.actions ?? []).map((one) =>
        one.type === 'delete-all' ? one.root : one.key,
      ),
    ),
  )
  const lineOf = (index: number): string => {
    const operation = operations[index]
    const call = operation?.call ?? null
    if (call !== null) return describeCall(call)
    return operation?.session === reaper ? reaper : `the end of session ${operation?.session ?? ''}`
  }
  const hidden = Math.max(0, order.length - shownOperations)
  return [
    `no order explains all results for ${paths.slice(0, 8).join(', ')}${paths.length > 8 ? '…' : ''}`,
    `the longest order found has ${order.length} of ${operations.length} operations:`,
    ...(hidden > 0 ? [`  (${hidden} earlier ones)`] : []),
    ...order.slice(hidden).map((index) => `  ${lineOf(index)}`),
    'after them:',
    ...[...touched].map((key) => `  ${describeZnode(paths[key] ?? '', znodes[key] ?? null)}`),
    'none of these can be next:',
    ...blocked.map((index) => `  ${lineOf(index)}`),
  ].join('\n')
}
