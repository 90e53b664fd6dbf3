/** The README's programs are files of this repository, and run as they are pasted. */
import { execFile, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { promisify } from 'node:util'
import { connect } from 'conclave'
import { expect, onTestFinished, test } from 'vitest'
import { freePorts } from '../support/processes/free-ports.ts'
import { until } from '../support/processes/waiting.ts'
import { readCode, readText, root } from '../support/source-files.ts'

const reportJob = 'examples/report-job.ts'
const firstSteps = 'examples/first-steps.ts'
const failoverTest = 'examples/failover.test.ts'
const pairTest = 'examples/pair.test.ts'
const rolloutTest = 'examples/rollout.test.ts'

/** Runs the sources of this repository in place of built packages. */
const flags = ['--conditions=@conclave/source']

/** Makes a project that has this package installed, and saves a program there. */
async function projectWith(file: string, program: string): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'conclave-readme-'))
  onTestFinished(() => rm(folder, { recursive: true, force: true, maxRetries: 3 }))
  await mkdir(join(folder, 'node_modules'))
  await symlink(root, join(folder, 'node_modules/conclave'))
  await writeFile(join(folder, file), program)
  return folder
}

async function run(args: readonly string[], cwd: string): Promise<string> {
  return (await promisify(execFile)(process.execPath, [...flags, ...args], { cwd })).stdout
}

test('the examples of the README and the manual are the programs that run here', () => {
  expect(readCode('README.md', 'ts')[0]).toBe(readText(reportJob))
  expect(readCode('docs/zookeeper/sessions.md', 'ts')[0]).toBe(readText(firstSteps))
  expect(readCode('docs/recipes/testing.md', 'ts')).toEqual(
    [failoverTest, pairTest, rolloutTest].map(readText),
  )
})

/** Starts the README's job in this folder, every second in place of every fifth. */
function startJob(cwd: string, reports: Reports, env: NodeJS.ProcessEnv = {}): ChildProcess {
  // On a busy machine, a process can wait so long for the others that it says so. A bootstrap is always announced.
  const quiet = ['WAITING', 'STOPPING', 'BOOTSTRAP'].map(
    (code) => `--disable-warning=CONCLAVE_${code}`,
  )
  const args = [...flags, ...quiet, 'job.mjs']
  const one = execFile(process.execPath, args, { cwd, env: { PATH: process.env['PATH'], ...env } })
  onTestFinished(() => void one.kill('SIGKILL'))
  reports.follow(one)
  return one
}

/** Resolves when so many processes have joined on the peer of this folder. */
async function untilJoined(folder: string, count: number): Promise<void> {
  await using session = await connect(`unix:${join(folder, '.conclave')}`)
  await until(
    'all have joined',
    async () => (await session.children('/shop/members')).length === count,
  )
}

function projectWithJob(): Promise<string> {
  return projectWith('job.mjs', readText(reportJob).replace('*/5 * * * * *', '* * * * * *'))
}

test('the job runs in one terminal, once over three, and continues after the first is killed', async () => {
  const folder = await projectWithJob()
  const reports = new Reports()
  const first = startJob(folder, reports)
  await reports.more(1)
  startJob(folder, reports)
  startJob(folder, reports)
  await untilJoined(folder, 3)
  await reports.more(3)
  first.kill('SIGKILL')
  await reports.more(3)

  reports.expectEachTimeOnce()
})

test('with ENSEMBLE and SECRET, replicas run the job once, and continue after one has closed on SIGTERM', async () => {
  const ENSEMBLE = `${(await freePorts(3)).map((port) => `127.0.0.1:${port}`).join()}?volumes=true`
  const env = { ENSEMBLE, SECRET: 'only for this test', NODE_ENV: 'production' }
  const folders = await Promise.all([1, 2, 3].map(projectWithJob))
  const reports = new Reports()
  const replicas = folders.map((folder) => startJob(folder, reports, env))
  await reports.more(3)
  const last = reports.lastAmong(replicas)
  last?.kill('SIGTERM')
  expect(await once(last!, 'exit')).toEqual([null, 'SIGTERM'])
  await reports.more(3)

  reports.expectEachTimeOnce()
})

test('without ENSEMBLE, the job does not start in production', async () => {
  const options = { cwd: await projectWithJob(), env: { NODE_ENV: 'production' } }
  const running = promisify(execFile)(process.execPath, [...flags, 'job.mjs'], options)

  await expect(running).rejects.toThrow(/each machine would have its own locks/)
})

test('the first program runs as plain JavaScript, and runs again', async () => {
  const folder = await projectWith('first-steps.mjs', readText(firstSteps))

  expect(await run(['first-steps.mjs'], folder)).toBe('created\ndeleted\n')
  expect(await run(['first-steps.mjs'], folder)).toBe('created\ndeleted\n')
})

test('the test of a service passes under node:test', async () => {
  const report = await run(['--test', '--test-reporter=tap', failoverTest], root)

  expect(report).toMatch(/^# pass 1$/m)
  expect(report).toMatch(/^# fail 0$/m)
})

test('the tests of two replicas and of a deploy pass under node:test', async () => {
  expect(await run(['--test', '--test-reporter=tap', pairTest, rolloutTest], root)).toMatch(
    /^# pass 2$/m,
  )
})

/** The lines that several processes print. */
class Reports {
  readonly lines: string[] = []
  /** The lines of stderr, without stacks. */
  readonly warnings: string[] = []
  #onLine: () => void = () => undefined

  /** Adds the lines of a process. */
  follow({ stdout, stderr }: ChildProcess): void {
    createInterface(stdout!).on('line', (line) => {
      this.lines.push(line)
      this.#onLine()
    })
    createInterface(stderr!).on('line', (line) => {
      if (!/^\s+at |--trace-warnings|^See \S+warnings\.md#/.test(line)) this.warnings.push(line)
    })
  }

  /** Resolves after so many further lines. */
  async more(count: number): Promise<void> {
    const total = this.lines.length + count
    while (this.lines.length < total) {
      await new Promise<void>((resolve) => (this.#onLine = resolve))
    }
  }

  /** Returns the one of these processes that has printed the last line. */
  lastAmong(processes: readonly ChildProcess[]): ChildProcess | undefined {
    return processes.find(({ pid }) => this.lines.at(-1)?.startsWith(`process ${String(pid)} `))
  }

  expectEachTimeOnce(): void {
    expect(this.lines.join('\n')).toMatch(/^(process \d+ writes the report of .+\n?)+$/)
    const times = this.lines.map((line) => line.split(' of ')[1])
    expect(new Set(times).size).toBe(times.length)
    // A process can be stopped between its line and the record of its run. The others must report that run.
    expect(this.warnings.filter((line) => !line.includes('was interrupted in'))).toEqual([])
  }
}
