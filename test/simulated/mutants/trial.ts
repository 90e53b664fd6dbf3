/**
 * Tries one mutant: builds it, runs the seeds or the test that must find it, and returns the
 * findings.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import type { InSimulation, InTests, Mutant } from './mutant.ts'
import { buildProgram, root } from './plant.ts'
import type { SeedResult } from './simulate.ts'
import type { TestRunner } from './test-runner.ts'

/** A broken invariant or a failed test. */
export interface Finding {
  /** The invariant, or the name of the test. */
  readonly name: string
  readonly by: SeedResult['by'] | 'test'
  readonly seed: number | null
  readonly detail: string
}

/** The results of several seeds. */
export interface Sweep {
  /** Findings with an expected invariant. */
  readonly kills: readonly Finding[]
  /** Other findings, which do not count. */
  readonly strays: readonly Finding[]
  readonly seeds: number
  /** The number of seeds until each kill, including the one that killed. */
  readonly seedsToKill: readonly number[]
}

/** The results of a mutant. */
export interface Trial {
  readonly mutant: Mutant
  /** The results of the search for the first kill, or of the test. */
  readonly search: Sweep
  /** The results of fresh seeds; `null` if none were tried. */
  readonly fresh: Sweep | null
  readonly ms: number
}

export interface TrialOptions {
  /**
   * The directory for builds. It must be below the repository's node_modules, so that they find
   * installed packages.
   */
  readonly directory: string
  /**
   * Fresh seeds: the first one, the maximum number, the number of kills that is enough, and the
   * time limit.
   */
  readonly fresh: {
    readonly first: number
    readonly seeds: number
    readonly kills: number
    readonly ms: number
  } | null
}

/** The time limit for one seed, because a bug can cause an endless run. */
const maxSeedMs = 300_000

/**
 * The search for a mutant. No seed is special, because each change of the simulated code gives all seeds other runs. Most
 * mutants are found by the first few. One that often needs a hundred deserves a scenario or a test of its own.
 */
const untilKilled = { first: 1, seeds: 100_000, kills: 1, ms: 600_000 }
/** The runs without a mutant. */
const control = { first: 1, seeds: 3, kills: 1, ms: Infinity }

/** Errors that prove no bug: the machine was slow, or the edit makes no sense. */
const excuses = /^(SyntaxError|ReferenceError):|^Error: (Test|Hook) timed out/

/** Tries a mutant. `tests` must not run another one at the same time. */
export async function tryMutant(
  mutant: Mutant,
  options: TrialOptions,
  tests: TestRunner,
): Promise<Trial> {
  const begun = performance.now()
  const { found, id } = mutant
  if (found.type === 'tests') {
    const search = await runTest(mutant, found, tests)
    return { mutant, search, fresh: null, ms: performance.now() - begun }
  }
  const build = `${options.directory}/${id}.mjs`
  await buildProgram(mutant.edits, build, 'test/simulated/mutants/simulate.ts')
  const isControl = mutant.edits.length === 0
  const search = await sweep(mutant, found, build, isControl ? control : untilKilled)
  const { fresh } = options
  const wide = fresh === null ? null : await sweep(mutant, found, build, fresh)
  return { mutant, search, fresh: wide, ms: performance.now() - begun }
}

async function sweep(
  { expects }: Mutant,
  { scenario, seconds }: InSimulation,
  build: string,
  range: NonNullable<TrialOptions['fresh']>,
): Promise<Sweep> {
  const kills: Finding[] = []
  const strays: Finding[] = []
  const seedsToKill: number[] = []
  const end = performance.now() + range.ms
  let seeds = 0
  let sinceKill = 0
  const args = [build, scenario, ...[seconds, range.first, range.seeds].map(String)]
  for await (const line of linesOf(args, maxSeedMs)) {
    const { invariant, by, seed, detail } = JSON.parse(line) as SeedResult
    seeds += 1
    sinceKill += 1
    if (invariant !== null) {
      const finding = { name: invariant, by, seed, detail }
      if (expects.includes(invariant)) {
        kills.push(finding)
        seedsToKill.push(sinceKill)
        sinceKill = 0
      } else strays.push(finding)
    }
    if (kills.length >= range.kills || performance.now() > end) break
  }
  return { kills, strays, seeds, seedsToKill }
}

/** Runs one test on the changed sources. */
async function runTest({ id }: Mutant, found: InTests, tests: TestRunner): Promise<Sweep> {
  const { file, test } = found
  const { failed, passed } = await tests.run(id)
  if (failed.length + passed === 0) throw new Error(`there is no test "${test}" in ${file}`)
  const findings = failed.map(({ name, error }) => {
    return { name, by: 'test', seed: null, detail: error } as const
  })
  const kills = findings.filter(({ detail }) => !excuses.test(detail))
  const strays = findings.filter((one) => !kills.includes(one))
  return { kills, strays, seeds: 0, seedsToKill: [] }
}

/**
 * Returns the lines that a program prints. Ends the program when no more lines are needed, or if a
 * line takes too long.
 */
async function* linesOf(args: readonly string[], maxLineMs: number): AsyncGenerator<string> {
  const child = spawn(process.execPath, args, { cwd: root, stdio: ['ignore', 'pipe', 'inherit'] })
  const exited = once(child, 'exit')
  const cancel = (): void => {
    child.kill('SIGKILL')
  }
  let timer = setTimeout(cancel, maxLineMs)
  try {
    for await (const line of createInterface({ input: child.stdout })) {
      clearTimeout(timer)
      timer = setTimeout(cancel, maxLineMs)
      yield line
    }
    const [code, signal] = (await exited) as [number | null, string | null]
    if (signal !== null) throw new Error(`no output for ${maxLineMs} ms: ${args.join(' ')}`)
    if (code !== 0) throw new Error(`the program ended with ${code}: ${args.join(' ')}`)
  } finally {
    clearTimeout(timer)
    child.kill('SIGKILL')
  }
}
