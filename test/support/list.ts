/** The flag `--list` of a script that has several programs. test/repository/ci-coverage.long.test.ts reads its output. */
import { writeSync } from 'node:fs'

/** Prints all programs, each with whether this command line would run it, and exits. */
export function printList(all: readonly string[], chosen: readonly string[]): never {
  for (const name of all) writeSync(1, `${chosen.includes(name) ? 'runs' : 'skips'} ${name}\n`)
  process.exit(0)
}
