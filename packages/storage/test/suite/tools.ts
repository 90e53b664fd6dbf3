/** The part of a test library that the suites need. `{ describe, test, expect }` of vitest fits. */
export interface TestTools {
  readonly describe: (name: string, body: () => void) => void
  readonly test: (name: string, body: () => Promise<void>) => void
  readonly expect: (actual: unknown) => {
    toBe(expected: unknown): void
    toEqual(expected: unknown): void
  }
}

/** Resolves with the reason of a rejection, or with `undefined` if there is none. */
export async function rejectionOf(result: Promise<unknown>): Promise<unknown> {
  return result.then(
    () => undefined,
    (error: unknown) => error,
  )
}

/** True if the call throws. */
export function throws(call: () => unknown): boolean {
  try {
    call()
    return false
  } catch {
    return true
  }
}
