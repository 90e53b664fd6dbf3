/** Searches all states of a Promela model with Spin, which generates a C program for each set of definitions. */
import { execFile } from 'node:child_process'
import { copyFile, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'

export interface Search {
  readonly stateCount: number
  /** The assertion that has failed, or `null` if all states were searched and none has. */
  readonly violated: string | null
  /** What the model prints on the way to the violation. */
  readonly steps: readonly string[]
}

export type Definitions = Readonly<Record<string, string | number>>

/**
 * `isBreadthFirst` finds a shortest counterexample, but needs more memory for a model that has none. Rejects if the search
 * ends early without a violation, for example at its limit of memory or depth.
 */
export async function search(
  model: URL,
  definitions: Definitions,
  { isBreadthFirst, isLarge }: { readonly isBreadthFirst: boolean; readonly isLarge: boolean },
): Promise<Search> {
  const folder = await mkdtemp(join(tmpdir(), 'conclave-model-'))
  const run = async (program: string, ...args: string[]): Promise<string> => {
    try {
      return (await promisify(execFile)(program, args, { cwd: folder })).stdout
    } catch (error) {
      const { code, stdout, stderr } = error as { code: unknown; stdout: string; stderr: string }
      const detail = code === 'ENOENT' ? "install Debian's packages spin and gcc" : stdout + stderr
      throw new Error(`${program} has failed: ${detail}`, { cause: error })
    }
  }
  try {
    await copyFile(model, join(folder, 'model.pml'))
    const defined = Object.entries(definitions).map(([name, value]) => `-D${name}=${value}`)
    await run('spin', ...defined, '-a', 'model.pml')
    // Optimizing takes longer than a search that is small, or ends early. All steps share variables, so no reduction of their order applies.
    const mode = isBreadthFirst ? ['-DBFS', '-O0'] : [isLarge ? '-O2' : '-O0']
    await run('cc', ...mode, '-w', '-DSAFETY', '-DNOREDUCE', '-DMEMLIM=4000', '-o', 'pan', 'pan.c')
    const report = await run('./pan', '-E', '-n', '-m1000000')
    const violated = /^pan:1: assertion violated (\w+)/m.exec(report)?.[1] ?? null
    const stateCount = Number(/(\S+) states, stored/.exec(report)?.[1])
    const isComplete = report.includes('errors: 0') && !/not completed|too small/.test(report)
    if (violated === null && !isComplete) throw new Error(`the search is incomplete:\n${report}`)
    if (violated === null) return { stateCount, violated, steps: [] }
    const replay = await run('spin', ...defined, '-t', '-T', '-B', 'model.pml')
    const steps = replay.split('\n').filter((line) => /^\w/.test(line) && !line.startsWith('spin:'))
    return { stateCount, violated, steps }
  } finally {
    await rm(folder, { recursive: true, force: true })
  }
}
