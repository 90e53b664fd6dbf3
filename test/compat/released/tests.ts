/** Runs the tests of a release, unchanged, with the installed package. public-tests.ts says which tests can do that. */
import assert from 'node:assert/strict'
import { cpSync, existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { stripVTControlCharacters } from 'node:util'
import type { JsonTestResults } from 'vitest/reporters'
import { run, type Project } from '../../package/install/project.ts'
import { releaseFolder, releasesSince, type Release } from '../../support/releases.ts'
import { root } from '../../support/source-files.ts'
import { overruled } from './overruled.ts'
import { publicTests } from './public-tests.ts'
import { allEntriesOf, entriesOf } from './released-sources.ts'

/** Newest first. */
const tested = releasesSince('3cd0727').reverse()
/**
 * These check the documents or the sources of their repository. `npm run test:install` runs Keyv's suite, and examples.ts
 * runs the last folder.
 */
const leftOut =
  /(readme|-doc|log-thread)(\.long)?\.test\.ts$|^test\/package\/keyv\.test|^test\/examples\//
/**
 * This test corrupts LevelDB's newest file. On a slow disk, that can be the garbage of an interrupted compaction, and then
 * the test fails with its own release too. Today's large-snapshot.long.test.ts checks the same without that race.
 */
const racyTest = 'a large snapshot with a corrupt table is quarantined'

interface Failure {
  readonly file: string
  /** The titles of the test and its `describe` blocks. Empty if the file has failed as a whole. */
  readonly test: string
  readonly error: string
}

/**
 * Returns the test files to run of each wanted release. It leaves out those whose code runs anyway: as a test of today, or of a
 * later release. So a released test is run from the moment at which its successor is changed or deleted.
 */
export async function testsToRun(wanted: readonly Release[]): Promise<Map<Release, string[]>> {
  const running = new Set((await publicTests(root)).values())
  const chosen = new Map<Release, string[]>()
  for (const release of tested.filter((one) => wanted.includes(one))) {
    const all = [...(await publicTests(releaseFolder(release)))]
    const own = all.filter(([file, hash]) => !leftOut.test(file) && !running.has(hash))
    for (const [, hash] of own) running.add(hash)
    chosen.set(
      release,
      own.map(([file]) => file),
    )
  }
  return chosen
}

/** Returns a summary. Rejects unless exactly those tests fail that overruled.ts lists, each with its error. */
export async function checkTests(
  project: Project,
  release: Release,
  files: readonly string[],
): Promise<string> {
  if (files.length === 0) return 'all of them are still tests of today'
  const folder = join(project.folder, `tests-${release}`)
  copyRelease(release, folder, files)
  const listed = overruled.filter(
    (one) => one.releases.includes(release) && files.includes(one.file),
  )
  const report = await runVitest(
    folder,
    listed.map(({ file }) => file),
  )
  assert.equal(report.testResults.length, files.length, 'not all files have run')
  const failures = failuresIn(report, folder)
  const fits = (entry: (typeof listed)[number], { file, test, error }: Failure): boolean =>
    entry.file === file && test.includes(entry.test) && error.includes(entry.error)
  const problems = [
    ...failures
      .filter((failure) => !listed.some((entry) => fits(entry, failure)))
      .map(({ file, test, error }) => `${file} > ${test}\n${error}`),
    ...listed
      .filter((entry) => !failures.some((failure) => fits(entry, failure)))
      .map(({ file, test }) => `${file} > ${test}\nis listed, but does not fail with that error`),
  ]
  const advice = 'Mend the package, or test/compat/released/overruled.ts if its rule allows that.'
  assert.ok(problems.length === 0, `\n${[...problems, advice].join('\n\n')}`)
  return `${report.numPassedTests} tests of ${files.length} files pass, and ${failures.length} fail as listed`
}

/** Copies the release so that its public entries are those of the installed package. Helpers still find its other sources. */
function copyRelease(release: Release, folder: string, include: readonly string[]): void {
  const source = releaseFolder(release)
  // With its own manifests, the name `conclave` would mean the release.
  const filter = (path: string): boolean => !/(package\.json|vitest\.config\.ts)$/.test(path)
  cpSync(source, folder, { recursive: true, filter })
  const copyOf = (path: string): string => join(folder, relative(source, path))
  for (const [name, path] of entriesOf(source))
    writeFileSync(copyOf(path), `export * from '${name}'\n`)
  const internals = allEntriesOf(source).filter(([name]) => name.startsWith('@conclave/'))
  // An alias also matches the paths below its name, so the longer names come first.
  internals.sort(([a], [b]) => b.length - a.length)
  const alias = Object.fromEntries(internals.map(([name, path]) => [name, copyOf(path)]))
  const testNamePattern = `^(?!.*${racyTest})`
  const config = {
    resolve: { alias },
    test: { include, testNamePattern, pool: 'forks', maxWorkers: 2, testTimeout: 90_000 },
  }
  writeFileSync(join(folder, 'vitest.config.js'), `export default ${JSON.stringify(config)}\n`)
  writeFileSync(join(folder, 'package.json'), '{ "type": "module" }\n')
}

/** A test that fails can leave a rejection behind, so errors that nobody has caught are accepted from the `failing` files. */
async function runVitest(folder: string, failing: readonly string[]): Promise<JsonTestResults> {
  const file = join(folder, 'report.json')
  const reporters = ['--reporter=dot', '--reporter=json', `--outputFile=${file}`]
  const args = [join(root, 'node_modules/vitest/vitest.mjs'), 'run', ...reporters]
  await run('node', args, { cwd: folder }).catch((error: unknown) => {
    // The report has the tests that fail, but not those errors.
    const printed = stripVTControlCharacters(String(error))
    const uncaughtCount = Number(/Vitest caught (\d+) unhandled error/.exec(printed)?.[1] ?? 0)
    const origins = [...printed.matchAll(/This error originated in "(.+?)"/g)]
    const excused = origins.filter(([, origin = '']) => failing.includes(origin))
    if (!existsSync(file) || excused.length < uncaughtCount) throw error
  })
  return JSON.parse(readFileSync(file, 'utf8')) as JsonTestResults
}

function failuresIn({ testResults }: JsonTestResults, folder: string): Failure[] {
  return testResults.flatMap(({ name, status, message, assertionResults }) => {
    const file = relative(folder, name)
    const failed = assertionResults
      .filter((one) => one.status === 'failed')
      .map(({ fullName, failureMessages }) => {
        const lines = stripVTControlCharacters(failureMessages?.[0] ?? '').split('\n')
        const error = lines.filter((line) => !line.includes('node_modules/@vitest')).join('\n')
        return { file, test: fullName, error }
      })
    return status === 'failed' && failed.length === 0
      ? [{ file, test: '', error: message }]
      : failed
  })
}
