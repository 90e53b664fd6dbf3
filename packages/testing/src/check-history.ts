/** Checks the history of a test, and turns the verdict into an error for people. */
import { checkBlackBox, type HistoryEntry } from '@conclave/sim'

/** Options of `checkHistory`. */
export interface CheckOptions {
  /**
   * Maximum number of steps of the search, for each group of related znodes. If it is not enough, the check
   * fails. Default: 2,000,000.
   */
  readonly maxSteps?: number | undefined
}

/**
 * Checks that a history is consistent, and throws if it is not.
 *
 * It is consistent if one znode tree, changed by one write at a time, explains all results. Writes and
 * linearizable reads must fit their real times, local reads the order of their session. Also throws if the
 * history is too large to check.
 */
export function checkHistory(history: readonly HistoryEntry[], options?: CheckOptions): void {
  const { verdict, problems, undecided, steps } = checkBlackBox(history, options)
  switch (verdict) {
    case 'ok':
      return
    case 'violation':
      throw new Error(
        `the history is not consistent: no order of its calls explains these results\n${problems.join('\n')}`,
      )
    case 'unknown':
      throw new Error(
        `the history is too large: ${steps} steps did not decide ${undecided.join(', ')}. ` +
          'Make fewer calls in one test, or raise maxSteps',
      )
  }
}
