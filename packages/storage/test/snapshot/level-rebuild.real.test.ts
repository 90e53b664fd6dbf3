import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import type { SnapshotRecord } from '@conclave/core/internal'
import { expect, test } from 'vitest'
import { CorruptionError } from '../../src/snapshot/snapshot.ts'
import { session, znode } from '../suite/replica.ts'
import { plantRecords } from './planted-faults.ts'
import { allOf, open, written } from './written-snapshot.ts'

test.each<[string, SnapshotRecord]>([
  ['one more znode', { type: 'znode', znode: znode('/deleted') }],
  ['one more session', { type: 'session', session: session(9) }],
  ['an earlier value', { type: 'znode', znode: znode('/znode-3', 'earlier') }],
  ['a missing znode', { type: 'znode-gone', path: '/znode-3' }],
])('D2: a snapshot with %s is read whole only after a full checkpoint', async (_, record) => {
  const { directory, replica } = await written(1_000)
  await plantRecords(join(directory, '1'), record)
  const snapshot = await open(directory)
  await expect(allOf(await snapshot.openReader())).rejects.toThrow(CorruptionError)

  await snapshot.write(replica.freezeAll())
  replica.drop('/znode-4')
  await snapshot.write(replica.freeze())

  await allOf(await snapshot.openReader())
  expect((await snapshot.load())?.summary).toStrictEqual(replica.summary)
  await snapshot.close()
  expect(readdirSync(directory)).toEqual(['1'])
})

test('a full checkpoint that does not fit, or does not match its summary, changes nothing', async () => {
  const { directory, replica } = await written()
  const snapshot = await open(directory)

  const huge = { ...replica.freezeAll(), liveBytes: 2 ** 60 }
  await expect(snapshot.write(huge)).rejects.toThrow(/MiB free/)
  await expect(snapshot.write({ ...replica.freeze(), isFull: true })).rejects.toThrow(/summary/)

  expect(readdirSync(directory)).toEqual(['1'])
  expect((await snapshot.load())?.summary).toStrictEqual(replica.summary)
  await snapshot.close()
})

test('a close waits for a full checkpoint', async () => {
  const { directory, replica } = await written(2_000)
  await plantRecords(join(directory, '1'), { type: 'znode', znode: znode('/deleted') })
  const snapshot = await open(directory)

  await Promise.all([snapshot.write(replica.freezeAll()), snapshot.close()])

  const again = await open(directory)
  expect((await again.load())?.summary).toStrictEqual(replica.summary)
  await again.close()
})

test('a snapshot that is installed during a full checkpoint stays in use', async () => {
  const [own, sent] = [await written(), await written(5)]
  const [snapshot, sender] = [await open(own.directory), await open(sent.directory)]
  const installer = await snapshot.beginInstall()
  await installer.write(await allOf(await sender.openReader()))
  snapshot.sealInstalled((await installer.finish()).end)

  const rebuilt = snapshot.write(own.replica.freezeAll())
  snapshot.switchToInstalled()
  await rebuilt

  expect((await snapshot.load())?.summary).toStrictEqual(sent.replica.summary)
  await Promise.all([snapshot.close(), sender.close()])
  expect(readdirSync(own.directory)).toEqual(['2'])
})
