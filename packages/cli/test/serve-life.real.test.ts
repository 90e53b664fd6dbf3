/** How `conclave serve` starts and ends: signals at any time, and a log that nobody reads. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { conclave } from './serve-from-sources.ts'
import { freePorts } from '../../../test/support/processes/free-ports.ts'
import { portOf, roleOf, word } from './serve-output.ts'
import { folderWith } from './temporary-folder.ts'

const patience = { timeout: 60_000, interval: 100 }

test('a server whose log nobody reads continues, and ends in order', async () => {
  const dir = join(await folderWith({}), 'data')
  const one = conclave('serve', '--dir', dir, '--port', '0')
  await vi.waitFor(() => expect(roleOf(one)).toBe('leader'), patience)
  one.hangUp()

  expect(await word(portOf(one), 'srvr')).toContain('Mode: standalone')
  one.signal('SIGTERM')
  expect(await one.ended).toBe(0)
})

test('a server that gets a signal while it opens its data ends with 0', async () => {
  const dir = join(await folderWith({}), 'data')
  const one = conclave('serve', '--dir', dir, '--port', '0')
  await vi.waitFor(() => expect(existsSync(dir)).toBe(true), { timeout: 60_000, interval: 1 })
  one.signal('SIGTERM')

  expect(await one.ended).toBe(0)
  expect(one.text).toMatch(/ info SIGTERM: (ending before the peer is open|handing over)/)
})

test('a voter without the others logs who is missing and where, and ends with 0', async () => {
  const [first, second, third] = await freePorts(3)
  const at = (port = 0): string => `127.0.0.1:${String(port)}`
  const ensemble = `1=${at(first)},2=${at(second)},3=${at(third)}`
  const dir = join(await folderWith({}), 'data')
  const one = conclave('serve', '--id', '1', '--ensemble', ensemble, '--dir', dir, '--port', '0')
  await vi.waitFor(() => {
    expect(one.text).toContain(` warning no link to voter 2 at ${at(second)}: `)
    expect(one.text).toContain(` warning no link to voter 3 at ${at(third)}: `)
  }, patience)
  one.signal('SIGUSR1')
  one.signal('SIGTERM')

  expect(await one.ended).toBe(0)
  expect(one.text).not.toContain('Debugger')
})
