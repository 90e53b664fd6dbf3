/** Where a command reads and writes: data on stdout, all else on stderr. Tests use another one. */
import { fstatSync, writeFileSync } from 'node:fs'
import type { Readable } from 'node:stream'

export interface Screen {
  /** True if people see stdout at once, so that it must not get control characters. */
  readonly isTerminal: boolean
  /** True if stdout may get colours. */
  readonly hasColours: boolean
  /** Writes data, and waits until the reader has room for more. Rejects if the reader has ended. */
  write(data: string | Uint8Array): Promise<void>
  /** Writes a message for people. */
  note(text: string): void
  /** Shows how far a command is, in place of the last such text; '' removes it. Only on a terminal. */
  progress(text: string): void
  readonly input: Readable
}

const stdoutFd = 1
/** `process.stdout` does not notice that a file has taken only a part, as on a full disk. */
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

/** Returns the verdict at the beginning of a line, which people and `grep` find. */
export function verdict(screen: Screen, ok: boolean): string {
  return ok ? coloured(screen, 'green', 'PASS') : coloured(screen, 'red', 'FAIL')
}
