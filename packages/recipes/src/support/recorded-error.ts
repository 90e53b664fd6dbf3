/** An error in the form in which it is stored for other processes. */
import { messageOf, textPropertyOf } from '@conclave/core/internal'

/** The error of a function that has failed in some process. */
export interface RecordedError {
  /** The name of its class, such as `TypeError`. */
  readonly name: string
  /** Its message, cut after 1,000 characters. */
  readonly message: string
  /** Its `code`, such as `ECONNREFUSED`, if it has one. A number becomes text. */
  readonly code?: string
  /**
   * Its `cause`, the `errors` of an `AggregateError`, and theirs in turn, the nearest first: at most 5, with messages cut
   * after 200 characters. Missing if there are none.
   */
  readonly causes?: readonly RecordedError[]
  /** The top of its stack trace, a frame on each line, with shortened paths. Only the error of a queue's job has it. */
  readonly stack?: string
}

const maxMessageLength = 1_000
/** With these, the default history of 20 attempts still fits into its 64 KiB. */
const causeLimits = { count: 5, messageLength: 200, wordLength: 50 }

/** Returns the parts of an error that other processes can see. Never throws, whatever the function has thrown. */
export function recordedError(error: unknown): RecordedError {
  const { count, messageLength, wordLength } = causeLimits
  // The loop also visits what it adds, and the set ends a cycle.
  const found = new Set([error])
  for (const one of found)
    for (const cause of causesOf(one)) if (found.size <= count) found.add(cause)
  const causes = [...found].slice(1).map((one) => partsOf(one, wordLength, messageLength))
  return {
    ...partsOf(error, maxMessageLength, maxMessageLength),
    ...(causes.length > 0 && { causes }),
  }
}

function partsOf(error: unknown, nameLength: number, messageLength: number): RecordedError {
  const name = (textPropertyOf(error, 'name') ?? 'Error').slice(0, nameLength)
  const parts = { name, message: messageOf(error).slice(0, messageLength) }
  try {
    const { code } = error as { readonly code?: unknown }
    if (typeof code !== 'string' && typeof code !== 'number') return parts
    return { ...parts, code: String(code).slice(0, causeLimits.wordLength) }
  } catch {
    return parts
  }
}

function causesOf(error: unknown): unknown[] {
  try {
    const { cause, errors } = error as Partial<AggregateError>
    const listed: unknown[] = Array.isArray(errors) ? errors.slice(0, causeLimits.count) : []
    return [cause, ...listed].filter((one) => one !== undefined && one !== null)
  } catch {
    return []
  }
}
