/** The core's plan of a batch, with the calls of this process as its callers. */
import type { KeyPlan, PendingMutation, WriteSet } from '@conclave/core/internal'
import type { PendingCall } from '../support/calls/call-timeouts.ts'

export type PlannedBatch = WriteSet<PendingCall<unknown>>
export type PlannedKey = KeyPlan<PendingCall<unknown>>
export type CalledMutation = PendingMutation<PendingCall<unknown>>

/** Settles the calls of a key. */
export function answer({ answers }: PlannedKey): void {
  for (const one of answers) {
    if ('error' in one) one.call?.reject(one.error)
    else one.call?.resolve(one.result)
  }
}
