/** `importZooKeeper` on files that are unfinished, damaged, or only fit together in the end. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import {
  FuzzyTree,
  MalformedError,
  readLog,
  readSnapshot,
  RecordInput,
  ZxidTooLarge,
} from '@conclave/zookeeper'
import { importZooKeeper, inspectBackup, readDirectory, restore } from 'conclave/backup'
import fc from 'fast-check'
import { describe, expect, onTestFinished, test } from 'vitest'
import {
  closeSession,
  create,
  logOf,
  multi,
  refusal,
  remove,
  session,
  set,
  snapshotOf,
} from './zookeeper-files.ts'

type Files = Readonly<Record<string, Uint8Array>>

const empty = snapshotOf([{ path: '' }])
const threeTxns = [create('/a', 'one', 1), create('/b', 'two', 2), set('/a', 'three', 1)]
const log = logOf(1, threeTxns)
const twoTxnBytes = logOf(1, threeTxns.slice(0, 2)).length
const padded = (bytes: Buffer): Buffer => Buffer.concat([bytes, Buffer.alloc(300_000)])

function folderWith(files: Files): string {
  const dir = mkdtempSync(join(tmpdir(), 'conclave-import-'))
  onTestFinished(() => rmSync(dir, { recursive: true, force: true }))
  mkdirSync(join(dir, 'version-2'))
  for (const [name, bytes] of Object.entries(files))
    writeFileSync(join(dir, 'version-2', name), bytes)
  return dir
}

/** Returns the zxid of the backup, and the notes. */
async function imported(files: Files): Promise<[zxid: number, ...notes: string[]]> {
  const notes: string[] = []
  const backup = importZooKeeper({ dataDir: folderWith(files), onNote: (note) => notes.push(note) })
  return [(await inspectBackup(backup)).zxid, ...notes]
}

function changed(bytes: Buffer, at: number, value: number): Buffer {
  return Buffer.concat([bytes.subarray(0, at), Buffer.of(value), bytes.subarray(at + 1)])
}

test('a snapshot that is newer than its name ends as the log says', async () => {
  const snapshot = snapshotOf([
    { path: '', createCount: 1 },
    { path: '/a', data: 'second', zxid: 4, createCount: 1, aclKey: 9 },
    { path: '/a/child', zxid: 5 },
    { path: '/owned', owner: session },
  ])
  const txns = [
    set('/a', 'first', 1),
    remove('/a'),
    create('/a', 'second', 3),
    create('/a/child', '', 1),
    multi(set('/a', 'refused', 1), refusal),
    closeSession,
    create('/left', '', 4, true),
  ]
  const dataDir = folderWith({ 'snapshot.1.gz': gzipSync(snapshot) })
  const dataLogDir = folderWith({ 'log.2': padded(logOf(2, txns)) })
  const dir = join(dataDir, 'peer')
  await restore(importZooKeeper({ dataDir, dataLogDir }), { id: 1, dir, ensemble: 'standalone' })
  const { find, children } = await readDirectory(dir)

  expect(children('/')).toEqual(['a', 'zookeeper'])
  expect(Buffer.from(find('/a')?.data ?? []).toString()).toBe('second')
  expect(find('/a')?.stat).toMatchObject({ czxid: 4, pzxid: 5, version: 0, cversion: 1 })
  expect(find('/a/child')?.stat.czxid).toBe(5)
})

describe('what a crash leaves behind is left out, with a note', () => {
  test.each([1, 8, 13, 30, log.length - twoTxnBytes - 1])('%i bytes of a record', async (count) => {
    const torn = log.subarray(0, twoTxnBytes + count)
    for (const file of [torn, padded(torn)]) {
      const [zxid, note] = await imported({ 'snapshot.0': empty, 'log.1': file })

      expect(zxid).toBe(2)
      if (count > 12) expect(note).toMatch(/the last record of .*log\.1 is torn/)
    }
  })

  test.each([0, 10, empty.length - 1])('%i bytes of a snapshot', async (count) => {
    const files = { 'snapshot.0': empty, 'snapshot.2': empty.subarray(0, count), 'log.1': log }

    expect(await imported({ ...files, 'log.4': Buffer.alloc(count) })).toEqual([
      3,
      expect.stringContaining('snapshot.2 was not written to its end'),
    ])
  })
})

test('an ACL of an unknown scheme is kept, with a note', async () => {
  const snapshot = snapshotOf([{ path: '' }, { path: '/secret', aclKey: 1 }])

  expect(await imported({ 'snapshot.0': snapshot, 'log.1': log })).toEqual([
    3,
    expect.stringContaining('/secret use the scheme "kerberos"'),
  ])
})

test.each<[string, Files, RegExp]>([
  ['a changed byte of a log', { 'log.1': changed(log, 70, 1) }, /log\.1 .* more data follows/],
  [
    'a length that hides records',
    { 'log.1': padded(changed(log, 26, 1)) },
    /log\.1 .* more data follows/,
  ],
  ['a length beyond the file', { 'log.1': changed(log, 25, 1) }, /log\.1 .* more data follows/],
  [
    'a changed byte of a snapshot',
    { 'snapshot.0': changed(empty, 80, 1) },
    /snapshot\.0 .* checksum/,
  ],
  ['another format', { 'log.1': changed(log, 7, 3) }, /log\.1 .* has format 3/],
  ['Snappy', { 'snapshot.1.snappy': empty }, /snapshot\.1\.snappy is compressed with Snappy/],
  ['a missing log', { 'log.9': logOf(9, threeTxns) }, /log\.9 .* at zxid 0x9, .* ends at 0x3/],
  [
    'logs that end before a snapshot',
    { 'snapshot.9': Buffer.alloc(0) },
    /snapshot\.9 .* only reach zxid 0x3/,
  ],
  ['a missing ACL', { 'snapshot.0': snapshotOf([{ path: '', aclKey: 9 }]) }, /have the ACL of \//],
  [
    'a large zxid',
    { 'snapshot.0': snapshotOf([{ path: '', zxid: 2n ** 60n }]) },
    /reached epoch 268435456/,
  ],
])('%s is refused by name', async (_name, files, message) => {
  await expect(imported({ 'snapshot.0': empty, 'log.1': log, ...files })).rejects.toThrow(message)
})

test('a directory without logs, or without snapshots, is refused with the setting to name', async () => {
  await expect(imported({ 'snapshot.0': empty })).rejects.toThrow(/name the dataLogDir/)
  await expect(imported({ 'log.1': log })).rejects.toThrow(/name the dataDir/)
})

test('files that change meanwhile are refused', async () => {
  const dataDir = folderWith({ 'snapshot.0': empty, 'log.1': log })
  const onProgress = (): void => writeFileSync(join(dataDir, 'version-2/log.4'), '')

  await expect(inspectBackup(importZooKeeper({ dataDir, onProgress }))).rejects.toThrow(
    /stop ZooKeeper/,
  )
})

test('fuzzing: any bytes are read or refused, and a log never loses a txn before its last one', async () => {
  const snapshot = snapshotOf([
    { path: '' },
    { path: '/a', aclKey: 1 },
    { path: '/a/b', data: 'x' },
  ])
  const edits = fc.array(fc.tuple(fc.nat(), fc.nat(255)), { minLength: 1, maxLength: 3 })
  const edited = (bytes: Buffer, list: [number, number][]): Buffer =>
    list.reduce((all, [at, value]) => changed(all, at % all.length, value), bytes)
  const refused = (error: unknown): 'refused' => {
    if (error instanceof MalformedError || error instanceof ZxidTooLarge) return 'refused'
    throw error
  }
  const property = fc.asyncProperty(edits, async (list) => {
    const tree = new FuzzyTree()
    await readSnapshot(new RecordInput([edited(snapshot, list)]), tree).catch(refused)
    // Checksums that fit, so that the parser of txns gets the damage.
    const [opcode, ...fields] = multi(...threeTxns)
    const hostile = logOf(1, [[opcode, edited(Buffer.concat(fields), list)]])
    await readLog(new RecordInput([hostile]), (txn) => tree.apply(txn)).catch(refused)
    let count = 0
    const damaged = new RecordInput([edited(log, list.slice(0, 1)), Buffer.alloc(2_000)])
    const ending = await readLog(damaged, () => (count += 1)).catch(refused)
    return ending === 'refused' || count >= 2
  })

  await expect(fc.assert(property, { numRuns: 1_500, seed: 1 })).resolves.toBeUndefined()
})
