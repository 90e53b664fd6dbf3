import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { machineClock as clock } from '@conclave/runtime'
import { expect, onTestFinished, test } from 'vitest'
import { openDirectory } from '../../src/directory/directory.ts'
import { readLedAt, writeLedAt } from '../../src/directory/led-at.ts'

test('F16: the last time with a leader counts only for the directory id that wrote it', async () => {
  const path = await mkdtemp(join(tmpdir(), 'conclave-led-at-'))
  const directory = await openDirectory({ path, peerId: 0, newDirectoryId: 'a'.repeat(32), clock })
  onTestFinished(() => directory.close().then(() => rm(path, { recursive: true })))
  expect(await readLedAt(directory)).toBeUndefined()

  await writeLedAt(directory, 123_456)
  await writeLedAt(directory, 78.9)
  expect(await readLedAt(directory)).toBe(78)

  await directory.change({ directoryId: 'b'.repeat(32) })
  expect(await readLedAt(directory)).toBeUndefined()
})
