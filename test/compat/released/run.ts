/** Checks that the documented examples of the last release compile and run with today's package, installed from its tarball. */
import assert from 'node:assert/strict'
import { cpSync, mkdtempSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { fileURLToPath } from 'node:url'
import ts from 'typescript'
import { checkHosts } from '../../package/install/hosts.ts'
import { run } from '../../package/install/project.ts'
import { checkReportJob } from '../../package/install/report-job.ts'
import { installedProject } from '../../support/processes/installed-program.ts'
import { lastRelease, releaseFolder } from '../../support/releases.ts'
import { root } from '../../support/source-files.ts'
import { releasedProgram } from '../../system/acceptance/released-program.ts'

/** The settings of a strict application. */
const applicationOptions: ts.CompilerOptions = {
  strict: true,
  noEmit: true,
  skipLibCheck: true,
  allowImportingTsExtensions: true,
  experimentalDecorators: true,
  target: ts.ScriptTarget.ES2022,
  lib: ['lib.es2023.d.ts', 'lib.es2024.string.d.ts', 'lib.esnext.disposable.d.ts'],
  module: ts.ModuleKind.NodeNext,
  types: ['node'],
}
/** These use the sources of their repository, not the package. */
const ofRepository = /streams[\\/](launcher|main)\.ts$/

const project = await installedProject()
// The project finds test tools and the hosts of adapters one folder up.
symlinkSync(join(root, 'node_modules'), join(project.folder, '../node_modules'))
const released = join(releaseFolder(lastRelease), 'examples')
const folder = join(project.folder, lastRelease)
cpSync(released, join(folder, 'examples'), {
  recursive: true,
  filter: (path) => !ofRepository.test(path),
})
writeFileSync(join(folder, 'package.json'), '{ "type": "module" }\n')
const paths = readdirSync(folder, { recursive: true, encoding: 'utf8' }).filter((path) =>
  path.endsWith('.ts'),
)
const read = (path: string): string => readFileSync(join(folder, path), 'utf8')

function compile(): void {
  const files = paths.map((path) => join(folder, path))
  const diagnostics = ts.getPreEmitDiagnostics(ts.createProgram(files, applicationOptions))
  const errors = ts.formatDiagnostics(diagnostics, ts.createCompilerHost({}))
  assert.ok(errors === '', errors)
}

/** The first program must print with the installed package what it prints with its own release. */
async function checkFirstSteps(): Promise<void> {
  project.write('first-steps.mjs', read('examples/first-steps.ts'))
  const itself = await releasedProgram(relative(root, join(released, 'first-steps.ts')))
  const printed = await run('node', [fileURLToPath(itself)], { cwd: mkdtempSync(`${folder}-`) })
  assert.equal(await project.runFresh('first-steps.mjs'), printed)
}

compile()
await checkFirstSteps()
for (const path of paths.filter((one) => one.endsWith('.test.ts')))
  await run('node', ['--test', path], { cwd: folder })
await checkReportJob(project, ['node'], read('examples/report-job.ts'))
await checkHosts(project, read)
console.log(`the examples of ${lastRelease} compile and run`)
