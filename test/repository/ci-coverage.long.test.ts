/**
 * CI runs only a sample for each commit. These tests show that every check is in that sample or in a long group,
 * and that a release runs a part of each group.
 */
import { relative } from 'node:path'
import { describe, expect, test } from 'vitest'
import { listFiles, readText, root } from '../support/source-files.ts'
import { commandsOf, expanded, output, scriptCall, scripts, suites } from './ci-commands.ts'

const ofCommits = commandsOf('checks')
const ofLongGroups = commandsOf('long')
const ofRelease = commandsOf('release checks long')
const commands = [...ofRelease, ...ofLongGroups]
const files = listFiles()

/** Returns false if a command runs one part or shard of something, and `lines` lack another. */
function hasAllParts(line: string, lines: readonly string[]): boolean {
  const number = /(?<=--(?:part|shard) )\d+(?=\/(\d+))/
  const length = Number(number.exec(line)?.[1] ?? 0)
  const parts = Array.from({ length }, (_, at) => line.replace(number, String(at + 1)))
  return parts.every((one) => lines.includes(one))
}

describe('scripts and programs', () => {
  /** These check nothing, or only call others. */
  const others = /^(api|bench|build|chat|check|fix|manual|prepack|prepare|suite)$/

  test('a group runs every script that is a check', () => {
    const namesIn = (command: string): string[] =>
      [...command.matchAll(scriptCall)].flatMap(([, name = '']) => [
        name,
        ...namesIn(scripts[name] ?? ''),
      ])
    const called = new Set(commands.flatMap(namesIn))
    const lines = commands.map(expanded)
    const isRun = ([name, line]: [string, string]): boolean =>
      called.has(name) || lines.some((one) => one.includes(line))
    const unrun = Object.entries(scripts).filter((one) => !others.test(one[0]) && !isRun(one))

    expect(unrun.map(([name]) => name)).toEqual([])
    expect([...called].filter((name) => !(name in scripts))).toEqual([])
  })

  test('a group runs every run.ts below test/, and every file that a group names exists', () => {
    const named = commands.flatMap(
      (one) => expanded(one).match(/\b(?:test|packages)\/\S+\.ts\b/g) ?? [],
    )
    // A start.ts bundles the run.ts beside it.
    const started = named.map((path) => path.replace(/start\.ts$/, 'run.ts'))
    const programs = files.filter((path) => /^test\/.*\/run\.ts$/.test(path))

    expect(programs.filter((path) => !started.includes(path))).toEqual([])
    expect(named.filter((path) => !files.includes(path))).toEqual([])
  })

  const unrunIn = (group: string[]): string[] => {
    const lines = group.map(expanded)
    return [...suites.keys()].filter(
      (name) => !lines.some((one) => one.includes(suites.get(name)!)),
    )
  }

  test('a release runs every suite, except the tests of kazoo', () => {
    expect(suites.size).toBeGreaterThan(0)
    expect(unrunIn(ofRelease)).toEqual(['kazoo'])
  })

  test('a command that a long group divides runs in all its parts', () => {
    expect(ofLongGroups.filter((line) => !hasAllParts(line, ofLongGroups))).toEqual([])
  })

  // Importing that file would load the whole product.
  const kindList = /runKinds = \[(.*?)\]/s.exec(readText('test/simulated/formation/random-runs.ts'))
  const runKinds = kindList![1]!.match(/\w+/g)!

  test.each([
    /^npm run suite -- mutants --fixed --part/,
    /^npm run suite -- crash-states$/,
    /^npm run suite -- install$/,
    /npm run suite -- faults --seed \d+$/,
    /npm run suite -- faults --soak /,
    /^npm run suite -- fuzz --scenarios$/,
    /npm run suite -- stored-data$/,
    /kubernetes\/run\.ts$/,
    /kubernetes\/run\.ts --registry$/,
    /bucket\/google-failures\.ts$/,
    /install\/with-bucket\.ts$/,
    ...runKinds.map((kind) => new RegExp(`^npm run suite -- sim:formation .* --kind ${kind}$`)),
  ])('a long group runs the form %s', (form) => {
    expect(ofLongGroups).toContainEqual(expect.stringMatching(form))
  })
})

describe('test files', () => {
  /** The test files, each after its project: `real packages/cli/test/serve.real.test.ts`. */
  const all = (
    JSON.parse(output('vitest list --filesOnly --json')) as { projectName: string; file: string }[]
  ).map(({ projectName, file }) => `${projectName} ${relative(root, file)}`)
  const fileOf = (test: string): string => test.replace(/^\S+ /, '')

  /** Returns the tests that these commands run, apart from those that run only a sample. */
  const testsOf = (lines: string[]): string[] =>
    lines
      .filter((line) => hasAllParts(line, lines))
      .map(expanded)
      .filter((line) => line.includes('vitest run'))
      .flatMap((line) =>
        all.filter((one) => `${line} `.includes(`--project ${one.split(' ')[0]} `)),
      )

  test('a group runs every test file, in each of its projects', () => {
    const run = new Set(testsOf(commands))
    const known = new Set(all.map(fileOf))
    // Those of examples/ are for node:test, and readme.real.test.ts runs them.
    const tracked = files.filter((path) => /^(?!examples\/).*\.test\.ts$/.test(path))

    expect(tracked.filter((path) => !known.has(path))).toEqual([])
    expect(all.filter((one) => !run.has(one))).toEqual([])
  })

  test('a release runs every test file', () => {
    const run = new Set(testsOf(ofRelease).map(fileOf))

    expect(all.map(fileOf).filter((path) => !run.has(path))).toEqual([])
  })

  test('every contract that vitest.config.ts lists exists', () => {
    const listed = /contracts = \[(.*?)\]/s
      .exec(readText('vitest.config.ts'))![1]!
      .match(/[^']+\.\w+(?=')/g)!
    const names = listed.flatMap((name) => output(`echo ${name}.test.ts`).split(' '))

    expect(names.filter((path) => !all.includes(`contracts ${path}`))).toEqual([])
  })
})

describe('groups', () => {
  const listOf = (groups: string): string[] => output(`.ci/run --list ${groups}`).split('\n')

  test('another commit gets other seeds in the long groups, and the same checks', () => {
    expect(commandsOf('release long', 2)).not.toEqual(commandsOf('release long', 1))
    expect(commandsOf('checks', 2)).toEqual(ofCommits)
  })

  test('CONTRIBUTING.md says when to run each long group', () => {
    const page = readText('CONTRIBUTING.md')
    const groups = listOf('release long').map((name) => name.replace(/-\d$/, ''))

    expect(groups.filter((group) => !page.includes(`\`${group}\``))).toEqual([])
  })
})
