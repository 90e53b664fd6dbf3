/** The log of `conclave serve`: one line per event on stderr, with the time. */
import { withoutPasswordsOf } from './configuration/place-url.ts'
import { onOneLine } from './text/printable.ts'

export type Severity = 'info' | 'warning' | 'error'

export function log(severity: Severity, text: string): void {
  const line = onOneLine(withoutPasswordsOf(process.argv, text))
  process.stderr.write(`${new Date().toISOString()} ${severity} ${line}\n`)
}

/**
 * Ignores errors of stdout and stderr. If the reader of a pipe has ended, each write reports EPIPE, and without
 * a listener that would end the server.
 */
export function surviveClosedOutput(): void {
  for (const stream of [process.stdout, process.stderr]) stream.on('error', () => undefined)
}
