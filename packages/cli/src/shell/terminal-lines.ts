/**
 * Reads lines from a terminal, with history and completion. Closes `readline` after each line, so that commands and
 * their child programs can use the terminal.
 */
import { readFile, writeFile } from 'node:fs/promises'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'

const maxHistoryLength = 1_000
const historyFile = join(homedir(), '.conclave_history')

export type Complete = (line: string) => Promise<readonly [readonly string[], string]>

/** Yields lines until the end of the input. Keeps the history in a file that only its owner can read. */
export async function* terminalLines(prompt: string, complete: Complete): AsyncGenerator<string> {
  const text = await readFile(historyFile, 'utf8').catch(() => '')
  let history = text.split('\n').filter((line) => line !== '')
  for (;;) {
    const line = await nextLine(prompt, complete, history, (changed) => (history = changed))
    if (line === undefined) break
    yield line
  }
  await writeFile(historyFile, `${history.join('\n')}\n`, { mode: 0o600 }).catch(() => undefined)
}

function nextLine(
  prompt: string,
  complete: Complete,
  history: string[],
  onHistory: (history: string[]) => void,
): Promise<string | undefined> {
  return new Promise((resolve) => {
    const reader = createInterface({
      input: process.stdin,
      output: process.stdout,
      history,
      historySize: maxHistoryLength,
      removeHistoryDuplicates: true,
      completer: (line: string, done: (error: null, result: [string[], string]) => void) => {
        void complete(line).then(([hits, word]) => done(null, [[...hits], word]))
      },
    })
    let answer: string | undefined
    reader.on('history', onHistory)
    reader.once('close', () => resolve(answer))
    // As in other shells, Ctrl-C drops the line.
    reader.on('SIGINT', () => {
      answer = ''
      process.stdout.write('^C\n')
      reader.close()
    })
    reader.question(prompt, (line) => {
      answer = line
      reader.close()
    })
    reader.once('close', () => {
      if (answer === undefined) process.stdout.write('\n')
    })
  })
}
