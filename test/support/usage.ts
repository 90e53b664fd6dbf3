/** The flag `--help` of a script, whose first comment is its manual. */
import { readFileSync, writeSync } from 'node:fs'

/** Prints the first comment of this file and exits, if the command line asks for help. */
export function answerHelp(file: URL): void {
  if (!process.argv.slice(2).some((one) => one === '--help' || one === '-h')) return
  const [, comment = ''] = /^\/\*\*(.*?)\*\//s.exec(readFileSync(file, 'utf8')) ?? []
  writeSync(1, `${comment.replace(/^ \* ?/gm, '').trim()}\n`)
  process.exit(0)
}
