/**
 * `npm run suite -- mutants`: plants every bug of the catalogue, one at a time, and shows what finds it.
 *
 *   npm run suite -- mutants                   finds each, then measures with fresh seeds the median number until a kill
 *   npm run suite -- mutants --fixed           only finds each, as in CI
 *   npm run suite -- mutants M01 M07           only these
 *   npm run suite -- mutants --editing PATH…   only those that edit these files or folders
 *   npm run suite -- mutants --part 2/3        about a third of them
 *   npm run suite -- mutants --write           also records the medians in medians.json
 *
 * Exits with 1 if a mutant is not found as one of its expected invariants, if it needs more than five
 * times as many seeds as in medians.json, if an edit does not fit the sources, or if the original
 * sources break an invariant in the same scenarios.
 */
import { createHash } from 'node:crypto'
import { mkdirSync, rmSync } from 'node:fs'
import { parseArgs } from 'node:util'
import { partOf } from '../../support/part.ts'
import { answerHelp } from '../../support/usage.ts'
import { allMutants } from './all-mutants.ts'
import { mutantsEditing } from './by-source.ts'
import { readMedians, writeMedians } from './medians.ts'
import type { Mutant } from './mutant.ts'
import { root } from './plant.ts'
import { lineOf, summaryOf } from './table.ts'
import { TestRunner } from './test-runner.ts'
import { tryMutant, type Trial, type TrialOptions } from './trial.ts'

answerHelp(new URL(import.meta.url))
const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    fixed: { type: 'boolean', default: false },
    write: { type: 'boolean', default: false },
    /** The arguments are paths instead of ids. */
    editing: { type: 'boolean', default: false },
    part: { type: 'string', default: '1/1' },
    /**
     * Fresh seeds: the first one, the maximum number, the number of kills that is enough, and the
     * time per mutant.
     */
    first: { type: 'string', default: '1000001' },
    seeds: { type: 'string', default: '20000' },
    kills: { type: 'string', default: '9' },
    seconds: { type: 'string', default: '60' },
    workers: { type: 'string', default: '2' },
  },
})

/** Runs of each scenario without a mutant, which must find nothing. */
function controls(): Mutant[] {
  const names = allMutants.map(({ found }) => (found.type === 'tests' ? 'swarm' : found.scenario))
  return [...new Set(names)].map((scenario) => ({
    id: `none-${scenario}`,
    bug: `nothing, in ${scenario}`,
    expects: [],
    edits: [],
    found: { type: 'simulation', scenario, seconds: 15 },
  }))
}

/** Returns the mutants with these ids, or all if there is none. */
function byIds(ids: readonly string[]): Mutant[] {
  const found = [...allMutants, ...controls()].filter(
    ({ id }) => ids.length === 0 || ids.includes(id),
  )
  const unknown = ids.find((name) => !found.some(({ id }) => id === name))
  if (unknown !== undefined) throw new Error(`there is no mutant ${unknown}`)
  return found
}

/** Returns the mutants that edit these paths. Exits with 1 if there is none, so that an empty run does not pass. */
function byPaths(paths: readonly string[]): Mutant[] {
  const found = mutantsEditing(allMutants, paths)
  if (found.length > 0) return found
  console.error(
    paths.length === 0
      ? 'name a source file or folder'
      : `no mutant edits ${paths.join(' or ')}: try a folder above`,
  )
  return process.exit(1)
}

/** Depends only on the id, so that a new mutant moves no other to another part. */
function numberOf({ id }: Mutant): number {
  return createHash('sha256').update(id).digest().readUInt32BE()
}

/** Tries the mutants of the queue until it is empty. */
async function work(queue: Mutant[], trials: Trial[], faults: string[]): Promise<void> {
  const tests = new TestRunner()
  for (let mutant = queue.shift(); mutant !== undefined; mutant = queue.shift()) {
    try {
      const trial = await tryMutant(mutant, options, tests)
      trials.push(trial)
      console.log(lineOf(trial))
    } catch (error) {
      faults.push(`${mutant.id}: ${String(error)}`)
      console.log(faults.at(-1))
    }
  }
  tests.close()
}

const [first, seeds, kills, seconds] = [
  values.first,
  values.seeds,
  values.kills,
  values.seconds,
].map(Number) as [number, number, number, number]
const directory = `${root}node_modules/.cache/mutants-${process.pid}`
const options: TrialOptions = {
  directory,
  fresh: values.fixed ? null : { first, seeds, kills, ms: seconds * 1_000 },
}
const wanted = values.editing ? byPaths(positionals) : byIds(positionals)
const part = partOf(values.part)
const trials: Trial[] = []
const faults: string[] = []
mkdirSync(directory, { recursive: true })
try {
  const queue = wanted.filter((mutant) => part.has(numberOf(mutant)))
  const workers = Array.from({ length: Number(values.workers) }, () => work(queue, trials, faults))
  await Promise.all(workers)
} finally {
  rmSync(directory, { recursive: true, force: true })
}
trials.sort((a, b) => wanted.indexOf(a.mutant) - wanted.indexOf(b.mutant))
const summary = summaryOf(trials, faults, readMedians())
console.log(`\n${summary.text}`)
if (values.write) writeMedians(trials)
process.exitCode = summary.passed ? 0 : 1
