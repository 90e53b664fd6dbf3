import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { machineClock as clock } from '@conclave/runtime'
import { expect, onTestFinished, test } from 'vitest'
import { openDirectory } from '../../src/directory/directory.ts'
import { deleteHeadWatch, readHeadWatch, writeHeadWatch } from '../../src/directory/head-watch.ts'

test('B3: what a peer has observed of the head counts only if the record is complete', async () => {
  const path = await mkdtemp(join(tmpdir(), 'conclave-head-watch-'))
  const directory = await openDirectory({ path, peerId: 1, clock })
  onTestFinished(() => directory.close().then(() => rm(path, { recursive: true })))
  const times = { unchangedMs: 21_000.5, ownerSilentMs: 40_000 }
  const record = { service: 2 ** 52, version: '"9b2c f5"', claimant: 0, liveOwner: 7, ...times }
  expect(await readHeadWatch(directory)).toBeUndefined()

  await writeHeadWatch(directory, record)
  expect(await readHeadWatch(directory)).toEqual(record)

  for (const text of ['', 'null', '{"service":1,"ver', '{"version":"1"}']) {
    await writeFile(join(path, 'head-watch'), text)
    expect(await readHeadWatch(directory)).toBeUndefined()
  }

  await writeHeadWatch(directory, record)
  await deleteHeadWatch(directory)
  await deleteHeadWatch(directory)
  expect(await readHeadWatch(directory)).toBeUndefined()
})
