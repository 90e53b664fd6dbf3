/**
 * The option `minToken` of `open` and `restore`: a fencing token that all new tokens must exceed. A token is a zxid,
 * so the option becomes the lowest epoch that the ensemble may use.
 */
import { epochOf, makeZxid, maxCounter, maxEpoch, type Zxid } from '@conclave/core/internal'
import { epochsSkipped } from '@conclave/storage'
import { badOption } from '@conclave/runtime'

/** The highest `minToken`. It leaves room for the skipped epochs, and for as many elections after them. */
const maxMinToken = makeZxid(maxEpoch - 2 * epochsSkipped, maxCounter)

/** Digits as a database client or `console.log` prints them: `4294967301`, `4,294,967,301`, `4294967301n`. */
const decimalText = /^(?:\d+|\d{1,3}(?:[,_]\d{3})+)n?$/

/** Checks `minToken`, and returns the lowest epoch for it; 0 without a minimum. Throws `BAD_OPTION`. */
export function minEpochOption(minToken: unknown): number {
  if (minToken === undefined) return 0
  const token = numberOf(minToken)
  if (!Number.isInteger(token) || token < 0 || token > maxMinToken) {
    throw badOption(
      'minToken',
      minToken,
      `expected the highest fencing token that your database has stored, an integer from 0 to ${String(maxMinToken)}, as a bigint, a number or decimal text. A token is a zxid, which has 53 bits: reset larger fences in the database`,
    )
  }
  // Skip some epochs: a paused owner of the previous ensemble can have a higher token than the database has seen.
  return token === 0 ? 0 : epochOf(token as Zxid) + epochsSkipped
}

/** Converts to a number, or returns `NaN` for non-numeric input. Only values above the limit lose precision. */
function numberOf(value: unknown): number {
  if (typeof value === 'number' || typeof value === 'bigint') return Number(value)
  const isDecimal = typeof value === 'string' && decimalText.test(value.trim())
  return isDecimal ? Number(value.replace(/\D/g, '')) : NaN
}
