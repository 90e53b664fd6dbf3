/** CI runs only a sample for each commit. These tests show that every check is in that sample, or in a long group. */
import { execFileSync } from 'node:child_process'
import { dirname, relative } from 'node:path'
import { describe, expect, test } from 'vitest'
import { listFiles, readManifest, readText, root } from '../support/source-files.ts'

function output(command: string, variables: NodeJS.ProcessEnv = {}): string {
  const unset = {
    CLOUD: undefined,
    CONCLAVE_TEST_SAMPLE: undefined,
    CONCLAVE_TEST_THREAD: undefined,
  }
  const PATH = `${root}/node_modules/.bin:${process.env['PATH']}`
  const env = { ...process.env, ...unset, PATH, ...variables }
  return execFileSync('bash', ['-c', command], { cwd: root, env, encoding: 'utf8' }).trimEnd()
}

const scripts = readManifest('package.json').scripts ?? {}
const scriptCall = /\bnpm (?:run )?(test(?!:)|start|(?<=run )[\w:-]+)(?: --(?= |$))?/g

/** Returns the commands of these groups, without the names of the groups. */
const commandsOf = (groups: string): string[] =>
  output(`.ci/run --commands ${groups}`)
    .split('\n')
    .map((line) => line.replace(/^\S+ /, ''))

/** The program of each name of `npm run acceptance`. */
const suites = new Map(
  [...readText('test/system/acceptance.ts').matchAll(/^ {2}(\w+): \[\s*'(\S+)'/gm)].map(
    ([, name = '', path = '']) => [name, path],
  ),
)

/** Replaces each call of a script with the script's command line, and the name of a suite with its program. */
const expanded = (command: string): string =>
  command
    .replace(scriptCall, (_, name: string) => expanded(scripts[name] ?? `NO-SCRIPT-${name}`))
    .replace(
      /test\/system\/acceptance\.ts (\S+)/,
      (_, name: string) => suites.get(name) ?? `test/NO-SUITE-${name}.ts`,
    )

const ofCommits = commandsOf('checks')
const ofLongGroups = commandsOf('proofs')
const commands = [...ofCommits, ...ofLongGroups]
const files = listFiles()

describe('scripts and programs', () => {
  /** These check nothing, or only call others. */
  const others = /^(bench|build|chat|check|fix|manual|prepack|prepare|test:long)$/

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

  test('a long group runs every suite of npm run acceptance', () => {
    const lines = ofLongGroups.map(expanded)
    const unrun = [...suites].filter(([, path]) => !lines.some((line) => line.includes(path)))

    expect(suites.size).toBeGreaterThan(0)
    expect(unrun).toEqual([])
  })

  const withNames = files.filter(
    (path) => path.endsWith('/run.ts') && /\bnew Runner\b|\bprintList\(/.test(readText(path)),
  )

  test.each(withNames)('the long groups run every named program of %s', (path) => {
    const whole = ofLongGroups
      .map(expanded)
      .filter((line) => line.includes(path) && !line.includes('--short'))
      .map((line) => line.replace(/ --part \S+/, ''))
    const listed = [...new Set(whole)].flatMap((line) => output(`${line} --list`).split('\n'))
    const skipped = listed.filter((line) => !listed.includes(line.replace(/^skips /, 'runs ')))

    expect(listed).not.toEqual([])
    expect(skipped).toEqual([])
  })

  test('a command that a long group divides runs in all its parts', () => {
    const missing = ofLongGroups.flatMap((line) => {
      const count = Number(/--part \d+\/(\d+)/.exec(line)?.[1] ?? 0)
      return Array.from({ length: count }, (_, at) =>
        line.replace(/--part \d+/, `--part ${at + 1}`),
      )
    })

    expect(missing.filter((line) => !ofLongGroups.includes(line))).toEqual([])
  })

  // Importing that file would load the whole product.
  const kindList = /runKinds = \[(.*?)\]/s.exec(readText('test/simulated/formation/random-runs.ts'))
  const runKinds = kindList![1]!.match(/\w+/g)!

  test.each([
    /^npm run mutants -- --fixed --part/,
    /^npm run crash-states$/,
    /^npm run test:install$/,
    /^npm run test:manual$/,
    /npm run faults$/,
    /npm run faults -- --soak /,
    /^npm run fuzz -- --scenarios$/,
    /npm run test:stored-data$/,
    /kubernetes\/run\.ts$/,
    /kubernetes\/run\.ts --registry$/,
    /bucket\/google-failures\.ts$/,
    /install\/with-bucket\.ts$/,
    ...runKinds.map((kind) => new RegExp(`^npm run sim:formation .* --kind ${kind}$`)),
  ])('a long group runs the form %s', (form) => {
    expect(ofLongGroups).toContainEqual(expect.stringMatching(form))
  })
})

describe('test files', () => {
  /** Returns the test files, each after its project: `long packages/cli/test/serve.long.test.ts`. */
  function testsWith(variables: NodeJS.ProcessEnv): string[] {
    const listed = output('vitest list --filesOnly --json', variables)
    return (JSON.parse(listed) as { projectName: string; file: string }[]).map(
      ({ projectName, file }) => `${projectName} ${relative(root, file)}`,
    )
  }
  const all = testsWith({})
  const sample = testsWith({ CONCLAVE_TEST_SAMPLE: 'true' })
  const fileOf = (test: string): string => test.replace(/^\S+ /, '')
  const callsIn = (lines: string[]): string[] =>
    lines.map(expanded).filter((line) => line.includes('vitest run'))
  const filtersOf = (line: string): string[] => line.match(/(?<= )(packages|test)\/\S+/g) ?? []

  /** Returns the tests that these commands run without a filter of files. */
  const testsOf = (lines: string[]): string[] =>
    callsIn(lines)
      .filter((line) => filtersOf(line).length === 0)
      .flatMap((line) =>
        (line.includes('CONCLAVE_TEST_SAMPLE=true') ? sample : all).filter((one) =>
          `${line} `.includes(`--project ${one.split(' ')[0]} `),
        ),
      )

  test('a group runs every test file, in each of its projects', () => {
    const run = new Set(testsOf(commands))
    const known = new Set(all.map(fileOf))
    // Those of examples/ are for node:test, and readme.long.test.ts runs them.
    const tracked = files.filter((path) => /^(?!examples\/).*\.test\.ts$/.test(path))

    expect(tracked.filter((path) => !known.has(path))).toEqual([])
    expect(all.filter((one) => !run.has(one))).toEqual([])
  })

  test('each commit runs all files but long ones, and at least one file of every folder', () => {
    const run = testsOf(ofCommits).map(fileOf)
    const folders = new Set(run.map((path) => dirname(path)))
    const deferred = all.map(fileOf).filter((path) => !run.includes(path))

    expect(deferred.filter((path) => !path.endsWith('.long.test.ts'))).toEqual([])
    expect(deferred.filter((path) => !folders.has(dirname(path)))).toEqual([])
  })

  test('every filter of a group matches a test file', () => {
    const filters = callsIn(commands).flatMap(filtersOf)

    expect(filters.filter((filter) => !all.some((one) => one.includes(filter)))).toEqual([])
  })
})

describe('groups', () => {
  test('every check has a budget, and their sum is at most 2,800 s of CPU time', () => {
    const budgets = [...readText('.ci/run').matchAll(/\[([\w-]+)\]=(\d+)/g)]
    const groups = ['setup', ...output('.ci/run --list checks').split('\n')]

    expect(budgets.map(([, group]) => group).sort()).toEqual(groups.sort())
    expect(budgets.reduce((sum, [, , seconds]) => sum + Number(seconds), 0)).toBeLessThanOrEqual(
      2_800,
    )
  })

  test('CONTRIBUTING.md says when to run each long group', () => {
    const page = readText('CONTRIBUTING.md')
    const groups = output('.ci/run --list proofs').replace(/-\d+$/gm, '').split('\n')

    expect(groups.filter((group) => !page.includes(`\`${group}\``))).toEqual([])
  })
})
