/**
 * `.ci/run all-released`: checks that the programs of each released commit compile and run with today's package, installed
 * from its tarball. It continues after a failure, so that one run shows all that is broken. With `--tests`, it runs only the
 * tests of the releases. With `--short`, as for each commit, it checks only the last release.
 */
import assert from 'node:assert/strict'
import { symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { run } from '../../package/install/project.ts'
import { installedProgram, installedProject } from '../../support/processes/installed-program.ts'
import { releases } from '../../support/releases.ts'
import { root } from '../../support/source-files.ts'
import { releasedProgram } from '../../system/acceptance/released-program.ts'
import { checkDeclarations } from './declarations.ts'
import { checkExamples } from './examples.ts'
import { checkTests, testsToRun } from './tests.ts'

async function check(name: string, fn: () => string | Promise<string>): Promise<void> {
  try {
    console.log(`${name}: ${await fn()}`)
  } catch (error) {
    console.log(`${name}: FAILED: ${(error as Error).message}`)
    process.exitCode = 1
  }
}

const running = process.argv.includes('--short') ? releases.slice(-1) : releases
const project = await installedProject()
// The project finds test tools and the hosts of adapters one folder up.
symlinkSync(join(root, 'node_modules'), join(project.folder, '../node_modules'))

// The tests often wait, and the compiler uses only one core.
await Promise.all([checkAllTests(), process.argv.includes('--tests') || checkPrograms()])

async function checkAllTests(): Promise<void> {
  for (const [release, files] of await testsToRun(running)) {
    await check(`tests of ${release}`, () => checkTests(project, release, files))
  }
}

async function checkPrograms(): Promise<void> {
  await check('contexts as the options of calls', async () => {
    const program = 'test/compat/released/contexts.ts'
    for (const file of [
      await releasedProgram(program, '00a49da'),
      await installedProgram(program),
    ]) {
      assert.equal(await run('node', [fileURLToPath(file)]), 'done\n')
    }
    return 'accepted, as by 00a49da'
  })
  for (const release of running) {
    await check(`types of ${release}`, () => `${checkDeclarations(project, release)} uses compile`)
    await check(`examples of ${release}`, () => checkExamples(project, release))
  }
}
