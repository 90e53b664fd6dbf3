import { mkdtemp, rm, truncate } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { machineClock as clock } from '@conclave/runtime'
import { expect, onTestFinished, test } from 'vitest'
import { openDirectory } from '../../src/directory/directory.ts'
import { readHeldFor, writeHeldFor } from '../../src/directory/held-for.ts'

test('F14: the time of a hold counts only if it is complete, and for the directory id that wrote it', async () => {
  const path = await mkdtemp(join(tmpdir(), 'conclave-held-for-'))
  const directory = await openDirectory({ path, peerId: 0, newDirectoryId: 'a'.repeat(32), clock })
  onTestFinished(() => directory.close().then(() => rm(path, { recursive: true })))
  const record = {
    view: 2 ** 48,
    heldMs: 21_000,
    addresses: ['[::1]:7000', 'b:1'],
    heardEpoch: 2 ** 21 - 1,
  }
  expect(await readHeldFor(directory)).toBeUndefined()

  await writeHeldFor(directory, record)
  expect(await readHeldFor(directory)).toEqual(record)

  await truncate(join(path, 'held-for'), 70)
  expect(await readHeldFor(directory)).toBeUndefined()

  await writeHeldFor(directory, record)
  await directory.change({ directoryId: 'b'.repeat(32) })
  expect(await readHeldFor(directory)).toBeUndefined()
})
