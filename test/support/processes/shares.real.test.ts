/** Processes that share a command's work report all results, and never outlive the command. */
import { fork } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import { startShares } from './shares.ts'
import { until } from './waiting.ts'

/** Each test starts processes that compile their sources. */
const directory = mkdtempSync(join(tmpdir(), 'conclave-shares-'))
afterAll(() => rmSync(directory, { recursive: true }))

/** Writes a program that works as a share. `work` is the expression for its results. */
function programOf(name: string, work: string): string {
  const path = join(directory, `${name}.mts`)
  const shares = JSON.stringify(new URL('shares.ts', import.meta.url).href)
  writeFileSync(path, `import { workAsShare } from ${shares}\nawait workAsShare(${work})\n`)
  return path
}

test('all results arrive before the processes end', async () => {
  const program = programOf('numbers', '[1, 2, Number(process.argv[2])]')
  const told: unknown[] = []
  const { ended } = startShares(`file://${program}`, [['3'], ['4']], (one) => told.push(one))

  expect(await ended).toBe(0)
  expect(told.sort()).toEqual([1, 1, 2, 2, 3, 4])
})

test('a killed process is a failure, a stopped one is not', async () => {
  const breaks = programOf('breaks', '(function* () { yield 1; process.kill(process.pid, 9) })()')
  expect(await startShares(`file://${breaks}`, [[]], () => undefined).ended).toBe(1)

  const endless = programOf('endless', '(function* () { for (;;) yield 1 })()')
  const shares = startShares(`file://${endless}`, [[], []], () => shares.stop())
  expect(await shares.ended).toBe(0)
})

test('the processes end when their parent is killed', async () => {
  const work = '(function* () { for (;;) yield process.pid })()'
  const endless = programOf('orphan', work)
  const shares = JSON.stringify(new URL('shares.ts', import.meta.url).href)
  const command = join(directory, 'command.mts')
  const url = JSON.stringify(`file://${endless}`)
  const start = `startShares(${url}, [[]], (pid) => process.send(pid))`
  writeFileSync(command, `import { startShares } from ${shares}\n${start}\n`)
  const parent = fork(command)
  const pid = await new Promise<number>((resolve) => parent.once('message', resolve as never))
  parent.kill('SIGKILL')

  await until('the share has ended', () => !isThere(pid), 10_000)
})

function isThere(pid: number): boolean {
  try {
    return process.kill(pid, 0)
  } catch {
    return false
  }
}
