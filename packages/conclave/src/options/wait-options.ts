/** Checks `onWait`, the option of all calls that wait for a peer or a server. */
import type { Call } from '@conclave/core'
import { badOption, callKeys, checkCallOptions } from '@conclave/runtime'
import type { WaitHandler } from '../platform/wait-reports.ts'

/** Options of a call that waits for a peer or a server. */
export interface WaitOptions extends Call {
  /**
   * Receives a sentence that says why the call waits: after 5 s, and then once for each new reason. Default: the
   * `onWait` that the peer was opened with; otherwise a warning of the process, with the code `CONCLAVE_WAITING`.
   */
  readonly onWait?: ((message: string) => void) | undefined
}

/** Returns the handler, or `undefined` if the option is missing. */
export function onWaitOption(value: unknown): WaitHandler | undefined {
  if (value === undefined || typeof value === 'function') return value as WaitHandler | undefined
  throw badOption('onWait', value, 'expected a function that takes a message, or leave it out')
}

/** Checks options that have only `signal`, `timeoutMs` and `onWait`. */
export function splitWait(given: unknown): {
  readonly call: Call
  readonly onWait: WaitHandler | undefined
} {
  const bag = checkCallOptions(given, [...callKeys, 'onWait'])
  const { signal, timeoutMs } = bag as Call
  return { call: { signal, timeoutMs }, onWait: onWaitOption(bag['onWait']) }
}
