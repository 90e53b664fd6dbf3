/** The default of the recipes' reads, which differs from that of a session. */
import type { ReadOptions } from '@conclave/core'
import { checkCallOptions, readKeys } from '@conclave/runtime'

/** Returns the options of a read that is linearizable, unless its caller has chosen. Throws `BAD_OPTION`. */
export function latestRead(options: ReadOptions | undefined): ReadOptions {
  checkCallOptions(options, readKeys)
  const { read = 'linearizable', signal, timeoutMs } = options ?? {}
  return { read, signal, timeoutMs }
}
