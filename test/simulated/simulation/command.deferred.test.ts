/**
 * Tests `npm run suite -- sim` on sources with a planted bug: it finds the bug, saves and shrinks the run,
 * and finds the bug again with the saved tapes. On the original sources, the same tapes find
 * nothing.
 */
import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { findMutant } from '../mutants/all-mutants.ts'
import { buildProgram, root } from '../mutants/plant.ts'
import { parseTape } from '../simulator/src/index.ts'

const builds = `${root}node_modules/.cache/sim-command-${process.pid}`
const folder = mkdtempSync(join(tmpdir(), 'conclave-sim-'))
const tape = join(folder, 'sim-failures/1.json')
const shrunkTape = join(folder, 'sim-failures/1.shrunk.json')

/** Runs the command in the folder for its files, with the planted bug or without. */
function sim(build: 'sound' | 'planted', ...args: readonly string[]) {
  const { status, stdout, stderr } = spawnSync(
    process.execPath,
    [join(builds, `${build}.mjs`), ...args],
    { cwd: folder, encoding: 'utf8' },
  )
  return { status, output: stdout + stderr }
}

beforeAll(async () => {
  mkdirSync(builds, { recursive: true })
  const entry = 'test/simulated/simulation/run.ts'
  await buildProgram([], join(builds, 'sound.mjs'), entry)
  await buildProgram(findMutant('M02').edits, join(builds, 'planted.mjs'), entry)
})

afterAll(() => {
  rmSync(builds, { recursive: true, force: true })
  rmSync(folder, { recursive: true, force: true })
})

describe('npm run suite -- sim', () => {
  test('a failing seed exits with 1, saves its tape, and is shrunk', () => {
    const { status, output } = sim('planted', '--seed', '1', '--seconds', '2', '--shrink')

    expect(status).toBe(1)
    expect(output).toContain('seed 1 violates Z12: npm run suite -- sim --seed 1 --seconds 2')
    expect(output).toContain('saved: npm run suite -- sim --tape sim-failures/1.json')
    expect(output).toContain(
      'repeat with: npm run suite -- sim --tape sim-failures/1.shrunk.json --trace',
    )
    const [whole, shrunk] = [tape, shrunkTape].map((path) => parseTape(readFileSync(path, 'utf8')))
    expect(shrunk?.story).toMatch(/^Z12: /)
    const activities = whole?.scenario.activities.length ?? 0
    expect(shrunk?.scenario.activities.length).toBeLessThan(activities)
    expect(readFileSync(join(folder, 'sim-failures/1.txt'), 'utf8')).toContain('Messages')
  })

  test.each([tape, shrunkTape])('a tape fails with the bug, and passes without it', (path) => {
    const again = sim('planted', '--tape', path, '--trace')
    expect(again.status).toBe(1)
    expect(again.output).toContain(`violates Z12: npm run suite -- sim --tape ${path}`)
    expect(again.output).toMatch(/ > tick nowMs=/)

    const sound = sim('sound', '--tape', path)
    expect(sound).toMatchObject({ status: 0 })
    expect(sound.output).toContain('no invariant violated')
  })

  test('a run of several seeds prints a command to repeat each failing one', () => {
    const { status, output } = sim('planted', '--seeds', '3', '--seconds', '1', '--workers', '2')

    expect(status).toBe(1)
    for (const seed of [1, 2, 3]) {
      expect(output).toContain(
        `seed ${seed} violates Z12: npm run suite -- sim --seed ${seed} --seconds 1`,
      )
    }
    expect(existsSync(join(folder, 'sim-failures/3.json'))).toBe(true)
  })

  test.each([
    ['--seeds', '0'],
    ['--seeds', 'many'],
    ['--workers', '1.5'],
    ['--tape', 'nowhere.json'],
  ])('%s %s exits with 1 and runs nothing', (...args) => {
    const { status, output } = sim('sound', ...args)

    expect(status).toBe(1)
    expect(output).not.toContain('no invariant violated')
  })
})
