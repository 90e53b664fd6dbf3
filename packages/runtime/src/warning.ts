/**
 * Emits process warnings, each with a link to its entry in the manual. The link is the warning's `detail`, which Node
 * prints on a line of its own, so that programs can match the message. Listeners see only their own thread's warnings.
 */
import { emitWarning } from 'node:process'
import { onOneLine } from '@conclave/core/internal'

/** `code` must have a heading in docs/warnings.md. The message takes one line, and so does each of a stack's `frames`. */
export function warn(code: string, message: string, frames: readonly string[] = []): void {
  emitWarning([message, ...frames].map(onOneLine).join('\n'), {
    type: 'ConclaveWarning',
    code,
    detail: linkTo(code),
  })
}

/** `warn` for `conclave/testing`, whose warnings have a name of their own. */
export function warnInTest(code: string, message: string): void {
  emitWarning(onOneLine(message), { type: 'ConclaveTestWarning', code, detail: linkTo(code) })
}

/** Emits the warning directly, because `emitWarning` needs another tick, which an exiting process does not have. */
export function warnAtExit(code: string, message: string): void {
  const fields = { name: 'ConclaveWarning', code, detail: linkTo(code) }
  process.emit('warning', Object.assign(new Error(onOneLine(message)), fields))
}

function linkTo(code: string): string {
  return `See node_modules/conclave/docs/warnings.md#${code.toLowerCase()}`
}

/**
 * Returns the key under which a message is reported once. It is for text that others wrote, such as an error of the system,
 * whose repetitions differ in ports, counters or times.
 */
export function deduplicationKey(message: string): string {
  return message.replace(/\d+/g, '')
}
