/**
 * Runs random programs with the releases and with this checkout, and fails on each difference that no intended.ts lists.
 * Two of three seeds are programs of actors/, and the others of scenarios/.
 *
 *   npm run test:upgrade -- --seeds 100                    `.ci/run long-upgrade` runs 1,000, in several processes
 *   npm run test:upgrade -- --first 42 --seeds 1 --trace   prints every observation
 *   npm run test:upgrade -- --candidate 108b8216           checks that release against the earlier ones
 */
import { parseArgs } from 'node:util'
import { releases, type Release } from '../../../support/releases.ts'
import { actors } from './actors/intended.ts'
import { differencesOf, type Difference, type ProgramKind } from './compare.ts'
import type { Observations } from './observer.ts'
import { scenarios } from './scenarios/intended.ts'
import { loadVersion, type Version } from './versions.ts'

const { values } = parseArgs({
  options: {
    seeds: { type: 'string', default: '100' },
    first: { type: 'string', default: '1' },
    candidate: { type: 'string' },
    trace: { type: 'boolean', default: false },
  },
})
/** A difference counts if it remains after this many runs of each version. */
const maxRuns = 8

const [first, count] = [Number(values.first), Number(values.seeds)]
const chosen = values.candidate as Release | undefined
if (!Number.isSafeInteger(first) || !Number.isSafeInteger(count) || count < 1)
  throw new Error('--first must be a whole number, and --seeds one above 0')
if (chosen !== undefined && !releases.includes(chosen))
  throw new Error(`--candidate must be one of ${releases.join(', ')}`)
// The programs observe what matters. Many of them close too late on purpose, and so cause warnings.
process.removeAllListeners('warning')

const listedCounts = new Map<string, number>()
const comparedCounts = new Map<Release, number>()
const failed = new Set<number>()

/** Returns a function that checks the program of one seed. */
function checkerOf<P extends object>(kind: ProgramKind<P>): (seed: number) => Promise<void> {
  const versions = new Map<Release | undefined, Version<P>>()
  const run = async (
    release: Release | undefined,
    program: P,
    seed: number,
  ): Promise<Observations> => {
    const version = versions.get(release) ?? (await loadVersion<P>(kind.folder, release))
    versions.set(release, version)
    return version(program, seed)
  }
  return async (seed) => {
    const program = kind.programOf(seed)
    const current: Observations[] = []
    const oldest = releases.indexOf(kind.oldestReleaseOf(program))
    for (const release of releases.slice(oldest, chosen && releases.indexOf(chosen))) {
      const reasonOf = (one: Difference<P>): string | undefined =>
        kind.intended.find((entry) => entry.releases.includes(release) && entry.applies(one))?.why
      const released: Observations[] = []
      let found: Difference<P>[]
      do {
        const networkSeed = seed * maxRuns + released.length
        current[released.length] ??= await run(chosen, program, networkSeed)
        released.push(await run(release, program, networkSeed))
        found = differencesOf(program, released, current)
      } while (released.length < maxRuns && found.some((one) => reasonOf(one) === undefined))
      if (values.trace) console.log(release, released[0], 'candidate', current[0])
      comparedCounts.set(release, (comparedCounts.get(release) ?? 0) + 1)
      for (const why of new Set(found.flatMap((one) => reasonOf(one) ?? [])))
        listedCounts.set(why, (listedCounts.get(why) ?? 0) + 1)
      for (const { key, before, after } of found.filter((one) => reasonOf(one) === undefined)) {
        if (!failed.has(seed)) console.log(`seed ${seed}: ${JSON.stringify(program)}`)
        failed.add(seed)
        console.log(`  ${key}: ${before} with ${release}, now ${after}`)
      }
    }
  }
}

const [checkActors, checkScenario] = [checkerOf(actors), checkerOf(scenarios)]
for (let seed = first; seed < first + count; seed += 1)
  await (seed % 3 === 0 ? checkScenario(seed) : checkActors(seed))
for (const [why, times] of listedCounts) console.log(`intended, in ${times} comparisons: ${why}`)
const compared = Array.from(comparedCounts, ([release, times]) => `${times} with ${release}`)
console.log(
  `${count} programs, compared ${compared.join(', ')}: ${failed.size} have an unlisted difference`,
)
if (failed.size > 0) process.exitCode = 1
