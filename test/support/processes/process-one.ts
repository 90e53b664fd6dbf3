/** Runs a program as process 1 of a PID namespace, as a container without an init does. Needs the right to use `unshare`. */
import { readFileSync } from 'node:fs'

/** The start of such a command. It ends with the program's exit code. */
export const asProcessOne = ['unshare', '--pid', '--fork', '--kill-child']

/** Returns the id that the program has outside its namespace, for signals. */
export function processOneOf({ pid }: { readonly pid: number }): number {
  return Number(readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8'))
}
