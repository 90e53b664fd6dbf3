/**
 * `npm run suite -- hosts [names]`: the packed package on the runtimes and under the tools of docs/start/installing.md. It takes
 * minutes, and needs Linux on x64 and Wine, which `.ci/run hosts` installs. Only `this-node` is meant for macOS and Windows too.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { nowMs } from '../../support/processes/waiting.ts'
import { root } from '../../support/source-files.ts'
import { checkNext, checkNodemon } from './dev-servers.ts'
import { checkDrain } from './drain.ts'
import { checkExit } from './exit.ts'
import { checkHosts, hostsWithNest11 } from './hosts.ts'
import { checkNitro } from './nitro.ts'
import { Project, run } from './project.ts'
import { checkRecording } from './recording.ts'
import { checkReportJob } from './report-job.ts'
import { checkOldNode, permissionFlags } from './restricted.ts'
import { checkOnWindows } from './windows.ts'

type Check = (project: Project) => Promise<void>

/** The README's first example, a drain, a crash and a recording of the traffic. */
async function checkRuntime(project: Project, command: readonly string[]): Promise<void> {
  await checkReportJob(project, command)
  await checkDrain(project, command)
  await checkExit(project, command)
  await checkRecording(project, command)
}

/** The same on a runtime of the npm registry. The command starts with a path in its package. */
function onRuntime(runtime: string, [path = '', ...flags]: readonly string[]): Check {
  return async (project) => {
    await project.install([`runtime@npm:${runtime}`])
    await checkRuntime(project, [join(project.folder, 'node_modules/runtime', path), ...flags])
  }
}

const checks: Readonly<Record<string, Check>> = {
  'this-node': (project) => checkReportJob(project, [process.execPath]),
  node: (project) => checkRuntime(project, [process.execPath]),
  'old-node': checkOldNode,
  bun: onRuntime('@oven/bun-linux-x64@1.5.0', ['bin/bun']),
  deno: onRuntime('@deno/linux-x64-glibc@2.9.11', ['deno', 'run', '--allow-all']),
  permission: (project) => checkRuntime(project, [process.execPath, ...permissionFlags]),
  windows: checkOnWindows,
  nodemon: checkNodemon,
  next: checkNext,
  nitro: checkNitro,
  'nest-11': async (project) => {
    await project.install(hostsWithNest11)
    await checkHosts(project)
  },
}

const names = process.argv.length > 2 ? process.argv.slice(2) : Object.keys(checks)
const unknown = names.find((name) => !(name in checks))
if (unknown !== undefined) {
  throw new Error(`${unknown} is no host: expected ${Object.keys(checks).join(', ')}`)
}
const scratch = mkdtempSync(join(tmpdir(), 'conclave-hosts-'))
try {
  const packed = await run('npm', ['pack', '--pack-destination', scratch], { cwd: root })
  const tarball = join(scratch, packed.trim().split('\n').at(-1) ?? '')
  for (const name of names) {
    const begunMs = nowMs()
    try {
      const project = new Project(join(scratch, name))
      await project.install([tarball])
      await checks[name]?.(project)
      console.log(`${name}: passed in ${((nowMs() - begunMs) / 1_000).toFixed(0)} s`)
    } catch (error) {
      process.exitCode = 1
      const { message, cause } = error as Error
      console.log(
        `${name}: FAILED: ${message}\n${cause instanceof Error ? cause.message.slice(0, 200) : ''}`,
      )
    }
  }
} finally {
  rmSync(scratch, { recursive: true, force: true, maxRetries: 5 })
}
