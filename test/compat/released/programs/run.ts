/**
 * Runs random programs with the releases and with this checkout, and fails on each difference that intended.ts does not list.
 *
 *   npm run test:upgrade -- --seeds 100                    `.ci/run long-upgrade` runs 1,000, in several processes
 *   npm run test:upgrade -- --first 42 --seeds 1 --trace   prints every observation
 *   npm run test:upgrade -- --candidate 108b8216           checks that release against the earlier ones
 */
import { parseArgs } from 'node:util'
import { releases, type Release } from '../../../support/releases.ts'
import { differencesOf, type Difference } from './compare.ts'
import { intended } from './intended.ts'
import type { Observations } from './interpreter.ts'
import { programOf } from './program.ts'
import { loadVersion } from './versions.ts'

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
// Earlier releases have no topics, maps or limiters.
const compared = releases.slice(releases.indexOf('75241d0f'), chosen && releases.indexOf(chosen))
if (!Number.isSafeInteger(first + count))
  throw new Error('--first and --seeds must be whole numbers')
const candidate = await loadVersion(chosen)
const versions = []
for (const release of compared) versions.push({ release, run: await loadVersion(release) })

const listedCounts = new Map<string, number>()
const failed = new Set<number>()
for (let seed = first; seed < first + count; seed += 1) {
  const program = programOf(seed)
  const current: Observations[] = []
  for (const { release, run } of versions) {
    const reasonOf = (one: Difference): string | undefined =>
      intended.find((entry) => entry.release === release && entry.applies(one))?.why
    const released: Observations[] = []
    let found: Difference[]
    do {
      const networkSeed = seed * maxRuns + released.length
      current[released.length] ??= await candidate(program, networkSeed)
      released.push(await run(program, networkSeed))
      found = differencesOf(program, released, current)
    } while (released.length < maxRuns && found.some((one) => reasonOf(one) === undefined))
    if (values.trace) console.log(release, released[0], 'candidate', current[0])
    for (const why of new Set(found.flatMap((one) => reasonOf(one) ?? [])))
      listedCounts.set(why, (listedCounts.get(why) ?? 0) + 1)
    for (const { key, before, after } of found.filter((one) => reasonOf(one) === undefined)) {
      if (!failed.has(seed)) console.log(`seed ${seed}: ${JSON.stringify(program)}`)
      failed.add(seed)
      console.log(`  ${key}: ${before} with ${release}, now ${after}`)
    }
  }
}
for (const [why, seedCount] of listedCounts) console.log(`intended, in ${seedCount} seeds: ${why}`)
console.log(
  `${count} programs compared with ${compared.join(' and ')}: ${failed.size} have an unlisted difference`,
)
if (failed.size > 0) process.exitCode = 1
