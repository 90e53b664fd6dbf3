import { execFileSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { openDirectory } from '../../src/directory/directory.ts'
import { ManualClock } from '../manual-clock.ts'
import { temporaryDirectory } from '../temporary-directory.ts'

async function openAndClose(path: string): Promise<void> {
  await (await openDirectory({ path, peerId: 1, ensembleId: 0, clock: new ManualClock() })).close()
}

test('git sees nothing of a data directory, even after a crash has left its .gitignore empty', async () => {
  const cwd = temporaryDirectory()
  const git = (...words: string[]): string =>
    execFileSync('git', words, { cwd, encoding: 'utf8', env: { PATH: process.env['PATH'] } })
  git('init', '--quiet', '--initial-branch=main')
  await openAndClose(join(cwd, '.conclave'))
  expect(git('status', '--porcelain')).toBe('')

  writeFileSync(join(cwd, '.conclave/.gitignore'), '')
  expect(git('status', '--porcelain')).toContain('.conclave')
  await openAndClose(join(cwd, '.conclave'))
  expect(git('status', '--porcelain')).toBe('')
})

test("a user's own .gitignore stays", async () => {
  const path = temporaryDirectory()
  writeFileSync(join(path, '.gitignore'), 'log\n')
  await openAndClose(path)

  expect(readFileSync(join(path, '.gitignore'), 'utf8')).toBe('log\n')
})
