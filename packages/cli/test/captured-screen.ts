/** Runs commands in the test's process, on a screen that keeps what they write. */
import { Readable } from 'node:stream'
import { runProgram } from '../src/commands/program.ts'

export interface Output {
  readonly code: number
  readonly out: string
  readonly notes: string
}

export interface CaptureOptions {
  /** Ends the command. */
  readonly signal?: AbortSignal
  readonly isTerminal?: boolean
  readonly input?: string | Uint8Array | AsyncIterable<Uint8Array>
  /** Called after each write with everything so far. */
  readonly onOutput?: (out: string) => void
  /** Called with each text that only a terminal shows. */
  readonly onProgress?: (text: string) => void
}

function inputOf(input: string | Uint8Array | AsyncIterable<Uint8Array>): Readable {
  const isWhole = typeof input === 'string' || input instanceof Uint8Array
  return Readable.from(isWhole ? [Buffer.from(input)] : input)
}

/** Runs `conclave` with these arguments. */
export async function run(args: readonly string[], options: CaptureOptions = {}): Promise<Output> {
  const chunks: Buffer[] = []
  let notes = ''
  const code = await runProgram(args, {
    signals: {
      ending: options.signal ?? new AbortController().signal,
      passTo: () => () => undefined,
      renew: () => undefined,
    },
    screen: {
      isTerminal: options.isTerminal === true,
      hasColours: false,
      write: async (data) => {
        chunks.push(Buffer.from(data))
        options.onOutput?.(Buffer.concat(chunks).toString())
      },
      note: (text) => {
        notes += `${text}\n`
      },
      progress: (text) => options.onProgress?.(text),
      input: inputOf(options.input ?? ''),
    },
  })
  return { code, out: Buffer.concat(chunks).toString(), notes }
}
