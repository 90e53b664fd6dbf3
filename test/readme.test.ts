/** The README's programs are files of this repository, and run as they are pasted. */
import { execFile, type ChildProcess } from 'node:child_process'
import { mkdtemp, rm, symlink, writeFile } from 'node:fs/promises'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import { expect, onTestFinished, test } from 'vitest'
import { freePorts } from './processes/free-ports.ts'
import { readCode, readText, root } from './source-files.ts'

const reportJob = 'examples/report-job.ts'
const firstSteps = 'examples/first-steps.ts'
const failoverTest = 'examples/failover.test.ts'

/** Runs TypeScript, and the sources of this repository in place of built packages. */
const flags = [
  '--import',
  pathToFileURL(createRequire(import.meta.url).resolve('tsx')).href,
  '--conditions=@conclave/source',
]

/** Makes a project that has the packages of this one installed, and saves a program there. */
async function projectWith(file: string, program: string): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'conclave-readme-'))
  onTestFinished(() => rm(folder, { recursive: true, force: true, maxRetries: 3 }))
  await symlink(join(root, 'node_modules'), join(folder, 'node_modules'))
  await writeFile(join(folder, file), program)
  return folder
}

async function run(args: readonly string[], cwd: string): Promise<string> {
  return (await promisify(execFile)(process.execPath, [...flags, ...args], { cwd })).stdout
}

test("the README's examples are the programs that run here", () => {
  const programs = [reportJob, firstSteps, failoverTest].map(readText)

  expect(readCode('README.md', 'ts')).toEqual(programs)
})

test(
  'the job runs each time in one of three processes, and goes on after one is killed',
  { timeout: 120_000 },
  async () => {
    const ports = await freePorts(3)
    const program = readText(reportJob).replace('7001, 7002, 7003', ports.join())
    // Every second in place of every fifth.
    const folder = await projectWith('job.mjs', program.replace('*/5 * * * * *', '* * * * * *'))
    const reports = new Reports()
    const processes = ['1', '2', '3'].map((id) => {
      // On a busy machine, the first process can wait so long for the others that it says so.
      const args = [...flags, '--disable-warning=CONCLAVE_WAITING', 'job.mjs', id]
      const one = execFile(process.execPath, args, { cwd: folder })
      onTestFinished(() => void one.kill('SIGKILL'))
      reports.follow(one)
      return one
    })
    await reports.until(3)
    processes[0]?.kill('SIGKILL')
    await reports.until(reports.lines.length + 3)

    expect(reports.lines.join('\n')).toMatch(/^(process [123] writes the report of .+\n?)+$/)
    const times = reports.lines.map((line) => line.split(' of ')[1])
    expect(new Set(times).size).toBe(times.length)
  },
)

test(
  'the first program runs as plain JavaScript, and runs again',
  { timeout: 120_000 },
  async () => {
    const folder = await projectWith('first-steps.mjs', readText(firstSteps))

    expect(await run(['first-steps.mjs'], folder)).toBe('created\ndeleted\n')
    expect(await run(['first-steps.mjs'], folder)).toBe('created\ndeleted\n')
  },
)

test('the test of a service passes under node:test', { timeout: 120_000 }, async () => {
  const report = await run(['--test', '--test-reporter=tap', failoverTest], root)

  expect(report).toMatch(/^# pass 1$/m)
  expect(report).toMatch(/^# fail 0$/m)
})

/** The lines that several processes print. */
class Reports {
  readonly lines: string[] = []
  #onLine: () => void = () => undefined

  /** Adds the lines of a process, and its errors. */
  follow({ stdout, stderr }: ChildProcess): void {
    for (const stream of [stdout, stderr]) {
      if (stream === null) continue
      createInterface(stream).on('line', (line) => {
        this.lines.push(line)
        this.#onLine()
      })
    }
  }

  /** Resolves when there are so many lines. */
  async until(count: number): Promise<void> {
    while (this.lines.length < count) {
      await new Promise<void>((resolve) => (this.#onLine = resolve))
    }
  }
}
