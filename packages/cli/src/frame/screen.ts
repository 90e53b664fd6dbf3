/** Abstracts a command's stdio, so that tests can replace it. Data goes to stdout; messages and progress to stderr. */
import { fstatSync, writeFileSync } from 'node:fs'
import type { Readable } from 'node:stream'

export interface Screen {
  /** True if stdout is a TTY, where control characters in data must be escaped. */
  readonly isTerminal: boolean
  /** True if stdout may get colours. */
  readonly hasColours: boolean
  /** Writes to stdout, with backpressure. Rejects if the pipe is closed. */
  write(data: string | Uint8Array): Promise<void>
  /** Writes a message to stderr. */
  note(text: string): void
  /** Replaces the progress line; '' clears it. Does nothing unless stderr is a TTY. */
  progress(text: string): void
  readonly input: Readable
}

const stdoutFd = 1
/** Files are written directly, because `process.stdout` ignores short writes, as on a full disk. */
const isFile = fstatSync(stdoutFd).isFile()

/** The screen of this process. */
export const processScreen: Screen = {
  isTerminal: process.stdout.isTTY,
  hasColours: process.stdout.isTTY && !process.env['NO_COLOR'] && process.env['TERM'] !== 'dumb',
  write: (data) =>
    new Promise((resolve, reject: (error: Error) => void) => {
      if (isFile) {
        writeFileSync(stdoutFd, data)
        resolve()
      } else process.stdout.write(data, (error) => (error ? reject(error) : resolve()))
    }),
  note: (text) => void process.stderr.write(`${text}\n`),
  progress: (text) => {
    // Back to the start of the line, and delete it.
    if (process.stderr.isTTY) process.stderr.write(`\r\u001b[K${text}`)
  },
  input: process.stdin,
}

const colours = { red: 31, green: 32, yellow: 33, dim: 2 }

/** Returns text in a colour, if the screen has colours. */
export function coloured(screen: Screen, colour: keyof typeof colours, text: string): string {
  return screen.hasColours ? `\u001b[${String(colours[colour])}m${text}\u001b[0m` : text
}

/** Returns a coloured PASS or FAIL label. */
export function verdict(screen: Screen, ok: boolean): string {
  return ok ? coloured(screen, 'green', 'PASS') : coloured(screen, 'red', 'FAIL')
}
