/**
 * The README's first program, as it is pasted, in three processes with the installed package. Checks that no planned
 * time runs twice, even while a process is killed and started again.
 */
import assert from 'node:assert/strict'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync } from 'node:fs'
import { join } from 'node:path'
import { until } from '../../support/processes/waiting.ts'
import { readCode } from '../../support/source-files.ts'
import { replaced, type Project } from './project.ts'

/** What the program prints for each scheduled time. */
const report = /^process \d+ writes the report of (.+)$/
/**
 * On a busy machine, the first process can wait so long for the others that it says so. And a process can be stopped
 * within its run, which the others report, with a stack.
 */
const expectedWarning =
  /\[CONCLAVE_WAITING\]|--trace-warnings|^See \S+warnings\.md#|was interrupted in|^\s*at /

/** `runtime` is the command before the name of the file. */
export async function checkReportJob(
  project: Project,
  runtime: readonly string[],
  program = readCode('README.md', 'ts').find((block) => block.includes('app.schedule(')),
): Promise<void> {
  assert.ok(program !== undefined, 'README.md has no program with a job')
  project.write('job.mjs', replaced(program, { '*/5': '*' }))
  const cwd = mkdtempSync(join(project.folder, 'job-'))
  const lines: string[] = []
  const errors: string[] = []
  /** Under Wine, a process prints another id than it has here. */
  const writers: ChildProcess[] = []
  const start = (): ChildProcess => {
    const started = project.startWith(runtime, 'job.mjs', cwd)
    started.stdout?.on('data', (text: Buffer) => {
      lines.push(...text.toString().trim().split('\n'))
      writers.push(started)
    })
    started.stderr?.on('data', (text: Buffer) => {
      const all = text.toString().trim().split('\n')
      errors.push(...all.filter((line) => !expectedWarning.test(line)))
    })
    return started
  }
  const processes = [start(), start(), start()]
  const hasRun = (what: string, holds: () => boolean): Promise<void> =>
    until(`the report job has run ${what}`, () => holds() || errors.length > 0)
  try {
    await hasRun('twice', () => lines.length >= 2)
    // The last one may still store that its run has ended. The others would wait for the end of its session.
    const killed = processes.find((one) => one !== writers.at(-1)) as ChildProcess
    const exit = once(killed, 'exit')
    killed.kill('SIGKILL')
    await exit
    const countBefore = lines.length
    await hasRun('without one process', () => lines.length > countBefore)
    const again = start()
    // The processes race for each time, and the new one may always lose.
    for (const one of processes) one.kill('SIGTERM')
    processes.push(again)
    await hasRun('in the process that was started again', () => writers.includes(again))
  } finally {
    for (const one of processes) one.kill('SIGKILL')
  }
  assert.deepEqual(errors, [], 'the report job has printed errors')
  const times = lines.map((line) => report.exec(line)?.[1])
  assert.ok(!times.includes(undefined), `the report job has printed ${lines.join('\n')}`)
  assert.equal(new Set(times).size, times.length, `a time has run twice:\n${lines.join('\n')}`)
}
