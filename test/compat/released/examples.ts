/** Compiles and runs the documented examples of a release with the installed package. */
import assert from 'node:assert/strict'
import { cpSync, existsSync, mkdtempSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { fileURLToPath } from 'node:url'
import ts from 'typescript'
import { checkHosts } from '../../package/install/hosts.ts'
import { run, type Project } from '../../package/install/project.ts'
import { checkReportJob } from '../../package/install/report-job.ts'
import { freePorts } from '../../support/processes/free-ports.ts'
import { until } from '../../support/processes/waiting.ts'
import { releaseFolder, type Release } from '../../support/releases.ts'
import { root } from '../../support/source-files.ts'
import { releasedProgram } from '../../system/acceptance/released-program.ts'
import { programOf } from './compiler.ts'
import { applicationOptions } from './released-sources.ts'

/** The examples, and the tests that contain the code of the guides. */
const copied = ['examples', 'test/examples']
/** What the test of security.md imports. */
const helpers = [
  'test/certificates',
  'test/processes/free-ports.ts',
  'packages/conclave/test/certificates.ts',
  'packages/conclave/test/workspace.ts',
]
/** These use the sources or the documents of their repository, not the package. */
const ofRepository = /(deploy|documents)\.test\.ts$|streams[\\/](launcher|main)\.ts$/

/** The texts of the programs that have run. */
const done = new Set<string>()

/** Returns false for a program that an earlier release had too: with the same package, it would do the same again. */
function isNew(...texts: readonly string[]): boolean {
  const program = texts.join('\n')
  if (done.has(program)) return false
  done.add(program)
  return true
}

/** Returns a summary. */
export async function checkExamples(project: Project, release: Release): Promise<string> {
  const folder = join(project.folder, release)
  const hasSecurity = existsSync(join(releaseFolder(release), 'test/examples/security.test.ts'))
  for (const path of hasSecurity ? [...copied, ...helpers] : copied) {
    const source = join(releaseFolder(release), path)
    const filter = (one: string): boolean => !ofRepository.test(one)
    if (existsSync(source)) cpSync(source, join(folder, path), { recursive: true, filter })
  }
  writeFileSync(join(folder, 'package.json'), '{ "type": "module" }\n')
  if (release === '58022bf') mendRace(join(folder, 'examples/failover.test.ts'))
  const files = readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith('.ts'))
    .map((path) => join(folder, path))
  compile(files)

  const read = (path: string): string => readFileSync(join(folder, path), 'utf8')
  if (isNew(read('examples/first-steps.ts'))) await checkFirstSteps(project, release, folder)
  const paths = files.map((file) => relative(folder, file))
  for (const path of paths.filter((one) => /^examples.+\.test\.ts$/.test(one))) {
    if (isNew(read(path))) await run('node', ['--import', 'tsx', '--test', path], { cwd: folder })
  }
  const job = 'examples/report-job.ts'
  if (release === '00a49da') await checkNumberedJob(project, read(job))
  else if (paths.includes(job) && isNew(read(job)))
    await checkReportJob(project, ['node'], read(job))
  const adapters = paths.filter((path) => path.startsWith('examples/adapters/')).sort()
  if (adapters.length > 0 && isNew(...adapters.map(read))) await checkHosts(project, '', read)
  // tests.ts runs those of later releases.
  if (!existsSync(join(folder, 'test/examples'))) return 'they compile and run'
  return `they compile and run, with ${await runTests(folder)} tests`
}

/** The first program must print with the installed package what it prints with its own release. */
async function checkFirstSteps(project: Project, release: Release, folder: string): Promise<void> {
  const program = join(releaseFolder(release), 'examples/first-steps.ts')
  project.write('first-steps.mjs', readFileSync(program, 'utf8'))
  const itself = await releasedProgram(relative(root, program), release)
  const printed = await run('node', [fileURLToPath(itself)], { cwd: mkdtempSync(`${folder}-`) })
  assert.equal(await project.runFresh('', 'first-steps.mjs'), printed)
}

/** This example expects a local read to show a write at another peer. With its own release, it fails for half of all seeds. */
function mendRace(file: string): void {
  const read = "session.find('/duty'"
  writeFileSync(file, readFileSync(file, 'utf8').replace(read, `${read}, { read: 'linearizable' }`))
}

function compile(files: readonly string[]): void {
  const program = programOf(files, applicationOptions)
  const errors = ts.formatDiagnostics(ts.getPreEmitDiagnostics(program), ts.createCompilerHost({}))
  assert.ok(errors === '', errors)
}

async function runTests(folder: string): Promise<number> {
  const vitest = join(folder, '../../node_modules/vitest/vitest.mjs')
  const options = ['--testTimeout=90000', '--maxWorkers=1', '--reporter=default', '--reporter=json']
  const args = [vitest, 'run', 'test/examples', ...options, '--outputFile=report.json']
  await run('node', args, { cwd: folder })
  const report = readFileSync(join(folder, 'report.json'), 'utf8')
  return (JSON.parse(report) as { readonly numPassedTests: number }).numPassedTests
}

/** The README of 00a49da gives each of three processes a number. */
async function checkNumberedJob(project: Project, program: string): Promise<void> {
  const ports = (await freePorts(3)).join()
  project.write('numbered.mjs', program.replace('7001, 7002, 7003', ports).replace('*/5', '*'))
  const context = { cwd: project.folder }
  const processes = ['1', '2', '3'].map((id) =>
    project.start('', 'numbered.mjs', { ...context, args: [id] }),
  )
  let printed = ''
  for (const one of processes)
    one.stdout?.on('data', (text: Buffer) => (printed += text.toString()))
  const times = (): string[] => printed.match(/report of .+\n/g) ?? []
  try {
    await until('the job has run three times', () => times().length >= 3)
  } finally {
    for (const one of processes) one.kill('SIGKILL')
  }
  assert.equal(new Set(times()).size, times().length, `a time has run twice:\n${printed}`)
}
