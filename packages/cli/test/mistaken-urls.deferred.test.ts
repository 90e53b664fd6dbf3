/** Each command that takes the URL of shared storage refuses one with a mistake, and prints both repairs whole. */
import { spawnSync } from 'node:child_process'
import { describe, expect, test } from 'vitest'
import { bundled } from '../../../test/support/processes/one-file.ts'
import { folderWith } from './temporary-folder.ts'

const program = await bundled('packages/cli/src/main.ts')

describe.each([
  [
    'postgres://ada:hush@127.0.0.1:1/shop?sslmode=disable&prefix=eu',
    "'postgres://ada:***@127.0.0.1:1/shop?sslmode=disable&conclave.prefix=eu'",
    "'postgres://ada:***@127.0.0.1:1/shop?sslmode=disable'",
  ],
  ['file:///mnt/a&keepDays=9', "'file:///mnt/a?keepDays=9'", "'file:///mnt/a&keepDays%3D9'"],
])('%s', (url, corrected, literal) => {
  test.each([
    'serve --dir data --insecure --ensemble URL',
    'serve --dir data --insecure --check --ensemble URL',
    'serve --dir data --backup URL',
    'doctor --ensemble URL',
    'doctor --backup URL',
    'doctor --to URL',
    'status --to URL',
    'ls / --to URL',
    'backups list URL',
  ])('is refused by %s', async (line) => {
    const args = line.split(' ').map((word) => (word === 'URL' ? url : word))
    const { status, stdout, stderr } = spawnSync(process.execPath, [program, ...args], {
      cwd: await folderWith({}),
      env: { SECRET: 'a1'.repeat(16) },
      encoding: 'utf8',
      timeout: 60_000,
    })

    expect(stderr).toContain(corrected)
    expect(stderr).toContain(literal)
    expect(stdout + stderr).not.toContain('hush')
    expect(status).toBeGreaterThan(0)
  })
})
