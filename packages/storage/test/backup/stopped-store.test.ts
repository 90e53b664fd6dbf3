import { mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import {
  advanceZxid,
  makeZxid,
  noPage,
  noSession,
  type Configuration,
  type Page,
  type PageEnd,
} from '@conclave/core/internal'
import { expect, onTestFinished, test, vi } from 'vitest'
import { pageCodec } from '../../src/index.ts'
import { StoppedStore } from '../../src/backup/stopped-store.ts'
import { MapReplica, znode } from '../suite/replica.ts'
import { founding, openTestStore } from '../open-store.ts'
import { temporaryDirectory } from '../temporary-directory.ts'

const header = { timeMs: 1, session: noSession, requestId: 0 }

/** Returns a page that ends with a configuration of this version. */
function pageWith(version: number, previous: PageEnd): Page {
  const configuration: Configuration = { ...founding, version }
  const txns = [{ type: 'configure', ...header, configuration }] as const
  const first = previous.last === 0 ? makeZxid(1, 1) : advanceZxid(previous.last)
  return pageCodec.encode({ first, previous, reconfigures: true, txns })
}

test('Z18: the configuration in force is the last one in the log, committed or not, and not cut off', async () => {
  const dir = join(temporaryDirectory(), 'peer')
  const { store, add, addPages } = await openTestStore(dir)
  const kept = pageWith(2, noPage)
  const cut = pageWith(3, kept)
  await add({ type: 'configuration', configuration: founding })
  await addPages(kept, cut)
  await add({ type: 'truncate', to: { last: kept.last, crc: kept.crc } })
  await store.close()

  const stopped = await StoppedStore.open(dir)
  const found = await stopped.readLog()
  expect(await stopped.configurationZxidIn(found)).toBe(kept.last)
  await stopped.close()
  expect(found.state.configurations.at(-1)?.configuration.version).toBe(1)
  expect(stopped.configurationIn(found)?.version).toBe(2)
})

test('the zxid of a configuration that the log no longer has comes from one znode of the snapshot', async () => {
  const dir = join(temporaryDirectory(), 'peer')
  const { store, add } = await openTestStore(dir)
  const configuration = { ...founding, version: 2 }
  await add({ type: 'configuration', configuration })
  const replica = new MapReplica()
  const mzxid = makeZxid(3, 7)
  replica.put({ ...znode('/zookeeper/config'), mzxid })
  replica.configuration = configuration
  await store.snapshot.write(replica.freeze())
  await store.close()

  const stopped = await StoppedStore.open(dir)
  const found = await stopped.readLog()
  expect(await stopped.configurationZxidIn(found)).toBe(mzxid)
  await stopped.close()
})

test('without a temporary directory, the snapshot is copied within the data directory, which ends as it was', async () => {
  const dir = join(temporaryDirectory(), 'peer')
  const { store } = await openTestStore(dir)
  await store.close()
  const before = readdirSync(dir)
  // What a killed process has left.
  mkdirSync(join(dir, '.snapshot-copy/1'), { recursive: true })
  writeFileSync(join(dir, '.snapshot-copy/1/CURRENT'), 'stale')
  for (const name of ['TMPDIR', 'TEMP']) vi.stubEnv(name, join(dir, 'missing'))
  onTestFinished(() => void vi.unstubAllEnvs())

  const stopped = await StoppedStore.open(dir)
  const { replica } = await stopped.load(await stopped.readLog())
  await stopped.close()

  expect(replica.end).toEqual(noPage)
  expect(readdirSync(dir)).toEqual(before)
})
