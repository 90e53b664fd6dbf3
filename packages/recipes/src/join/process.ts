/** What an `App` uses of its process: a name, and warnings. */
import { hostname } from 'node:os'
import { emitWarning, pid } from 'node:process'
import { messageOf, textPropertyOf } from '@conclave/core/internal'
import type { Entropy } from '../entropy.ts'

/** Returns a name that people recognize, and that no other process has. */
export function defaultMemberId(entropy: Entropy): string {
  return `${hostname()}-${String(pid)}-${entropy.id().slice(0, 6)}`
}

/** Reports an error that no caller can receive. */
export function warn(error: unknown, work: string): void {
  const text = textPropertyOf(error, 'stack') ?? messageOf(error)
  emitWarning(`${work} failed: ${text}`, 'ConclaveWarning')
}
