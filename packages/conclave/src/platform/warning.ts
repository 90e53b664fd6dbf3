/** Emits process warnings. Listeners of `process.on('warning')` only see the warnings of their own thread. */
import { emitWarning } from 'node:process'

export function warn(code: string, message: string): void {
  emitWarning(message, { type: 'ConclaveWarning', code })
}
