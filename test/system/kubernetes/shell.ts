/** Runs commands and waits for conditions, with a log of all that happens in the cluster. */
import { execFile } from 'node:child_process'
import { appendFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { sleep } from '../../support/processes/waiting.ts'

export const checkout = fileURLToPath(new URL('../../../', import.meta.url))
export const logFolder = `${checkout}node_modules/.cache/kubernetes`

export function log(text: string): void {
  appendFileSync(`${logFolder}/cluster.log`, `${process.uptime().toFixed(1)} ${text}\n`)
}

/** Returns the output of a script. Rejects at its first failing command. */
export async function shell(script: string, cwd?: string): Promise<string> {
  const { stdout } = await promisify(execFile)('bash', ['-euc', script], { cwd })
  return stdout.trim()
}

/** Polls until the condition holds. An error counts as "not yet". The limit only ends a run that hangs. */
export async function eventually(what: string, condition: () => unknown): Promise<void> {
  const endMs = performance.now() + 400_000
  let cause: unknown
  while (performance.now() < endMs) {
    try {
      if (await condition()) return
    } catch (error) {
      cause = error
    }
    await sleep(1_000)
  }
  throw new Error(`waited in vain until ${what}`, { cause })
}
