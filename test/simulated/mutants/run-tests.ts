/**
 * Runs tests on the sources of a mutant. test-runner.ts starts this process, sends the id of one
 * mutant after the other, and receives the tests that failed. One vitest runs all of them, because
 * its start takes longer than the tests. Each run still has a process of its own.
 */
import { createVitest } from 'vitest/node'
import { findMutant } from './all-mutants.ts'
import type { InTests } from './mutant.ts'
import { plant, root, testFileOf } from './plant.ts'
import type { TestedMutant } from './test-runner.ts'

// Mutants are planted in this process, but not in the threads of peers.
process.env['CONCLAVE_TEST_THREAD'] = 'inline'
// The workloads of recipes then try further seeds, until one fails or ten minutes are over.
process.env['CONCLAVE_SEARCH_MS'] = '600000'

let changed: ReadonlyMap<string, string> = new Map()
const vitest = await createVitest(
  {
    root,
    watch: false,
    reporters: [{}],
    maxWorkers: 1,
    // Nothing of the previous mutant may remain in a process.
    isolate: true,
    // That cache knows a file by its text on disk, which a mutant does not change.
    fsModuleCache: false,
    testTimeout: 120_000,
  },
  {
    plugins: [
      {
        name: 'planting',
        enforce: 'pre',
        transform: (_code, path) => changed.get(path.split('?')[0] ?? ''),
      },
    ],
  },
)

/** Makes vitest load the files of this mutant and of the previous one again. */
function replant(next: ReadonlyMap<string, string>): void {
  const touched = [...changed.keys(), ...next.keys()]
  changed = next
  for (const path of touched) vitest.invalidateFile(path)
}

async function run(id: string, found: InTests): Promise<TestedMutant> {
  replant(plant(findMutant(id).edits))
  vitest.setGlobalTestNamePattern(patternOf(found.test))
  const path = root + testFileOf(found)
  const specifications = await vitest.globTestSpecifications([path])
  const { testModules } = await vitest.runTestSpecifications(specifications)
  // vitest still returns the modules of earlier mutants.
  const modules = testModules.filter(({ moduleId }) => moduleId === path)
  const tests = modules.flatMap((module) => [...module.children.allTests()])
  const failed = tests
    .filter((one) => one.result().state === 'failed')
    .map((one) => {
      const [error] = one.result().errors ?? []
      return { name: one.fullName, error: `${error?.name ?? ''}: ${error?.message ?? ''}` }
    })
  const passed = tests.filter((one) => one.result().state === 'passed').length
  return { failed, passed }
}

/** Returns a pattern for exactly this text, anywhere in a name. `map` does not match `evicting-map`. */
function patternOf(text: string): RegExp {
  return new RegExp(`(?<!\\w-)${text.replaceAll(/[.*+?^${}()|[\]\\]/g, '\\$&')}`)
}

process.on('disconnect', () => process.exit(0))
process.on('message', (id: string) => {
  const { found } = findMutant(id)
  if (found.type === 'tests') void run(id, found).then((tested) => process.send?.(tested))
})
