/** Times on the command line are in seconds. */
import { UsageError } from './usage-error.ts'

/** Parses a time in seconds, such as `0.5`, and returns it in ms. Throws a `UsageError`. */
export function secondsFlag(text: string, flag: string): number {
  const ms = Math.round(Number(text) * 1_000)
  if (/^\d*\.?\d+$/.test(text) && ms > 0 && ms < 2 ** 31) return ms
  throw new UsageError(`${flag} is ${text}: expected a time in seconds above 0, like 10 or 0.5`)
}
