/** `importZooKeeper` on files that are unfinished, damaged, or only fit together in the end. */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import {
  adler32,
  FuzzyTree,
  MalformedError,
  readLog,
  readSnapshot,
  RecordInput,
  unsnappy,
  ZxidTooLarge,
} from '@conclave/zookeeper'
import { importZooKeeper, inspectBackup, readDirectory, restore } from 'conclave/backup'
import * as fc from 'fast-check'
import { describe, expect, onTestFinished, test } from 'vitest'
import {
  beginSession,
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
      expect.stringContaining('log.4 has no txn'),
    ])
  })
})

test('a log and its snapshot may begin a few txns apart', async () => {
  const tree = snapshotOf([{ path: '', createCount: 1 }, { path: '/a' }])
  const sets = (from: number): Buffer =>
    logOf(
      from,
      Array.from({ length: 10 }, () => set('/a', '', 1)),
    )
  const files = { 'log.1': sets(1), 'log.b': sets(11) }

  expect(await imported({ ...files, 'snapshot.8': tree })).toEqual([20])
  expect(await imported({ ...files, 'snapshot.d': tree })).toEqual([20])
  expect(await imported({ 'log.1': sets(1), 'snapshot.8': tree })).toEqual([
    10,
    expect.stringContaining('its last log is missing'),
  ])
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
  [
    'another compression than the name says',
    { 'snapshot.1.snappy': empty },
    /snapshot\.1\.snappy .* header of Snappy/,
  ],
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

describe('the files of ZooKeeper 3.9.5, with Snappy, paths in ASCII, and one restart', () => {
  const real = (name: string): Buffer =>
    readFileSync(new URL(`written-by-3.9.5/version-2/${name}`, import.meta.url))
  const named = (...names: string[]): Files =>
    Object.fromEntries(names.map((name) => [name, real(name)]))
  const ephemerals = 'ephemeral znodes are left out: 1'

  /** Returns the later log with an edit in each txn, and with checksums that fit. */
  function forged(edit: (txn: Buffer) => void): Buffer {
    const bytes = real('log.6')
    for (let at = 16; at < bytes.length; at += 13 + bytes.readInt32BE(at + 8)) {
      const txn = bytes.subarray(at + 12, at + 12 + bytes.readInt32BE(at + 8))
      edit(txn)
      bytes.writeUInt32BE(adler32(txn), at + 4)
    }
    return bytes
  }

  test.each([
    [['snapshot.0.snappy', 'snapshot.5.snappy', 'log.1', 'log.6']],
    [['snapshot.5.snappy', 'log.6']],
    [['snapshot.0.snappy', 'log.1', 'log.6']],
  ])('%j are whole', async (names) => {
    expect(await imported(named(...names))).toEqual([9, ephemerals])
  })

  test('without the last log, a note says that none follows the snapshot', async () => {
    expect(await imported(named('snapshot.0.snappy', 'snapshot.5.snappy', 'log.1'))).toContainEqual(
      expect.stringMatching(/no log that begins with .*snapshot\.5.* its last log is missing/),
    )
  })

  test('the digest proves that nothing is missing before another epoch', async () => {
    let counter = 0
    const renumbered = forged((txn) => txn.writeBigInt64BE(BigInt(2 ** 32 + (counter += 1)), 12))
    // The first txn begins a session. It changes no znode, so its digest is right for any zxid.
    const first = renumbered.subarray(0, 16 + 13 + renumbered.readInt32BE(24))
    const later = { 'snapshot.0.snappy': real('snapshot.0.snappy'), 'log.100000001': first }

    expect(await imported({ ...later, ...named('log.1') })).toEqual([2 ** 32 + 1])
    await expect(imported(later)).rejects.toThrow(/log\.100000001 .* not have ZooKeeper's digest/)
  })

  test('a value that differs from the leader’s is refused', async () => {
    const differing = forged(
      (txn) => txn.includes('later') && txn.write('other', txn.indexOf('later')),
    )

    await expect(imported({ ...named('snapshot.5.snappy'), 'log.6': differing })).rejects.toThrow(
      "does not have ZooKeeper's digest for zxid 0x9",
    )
  })

  test('any damage of a compressed snapshot is refused, or changes nothing', async () => {
    const bytes = real('snapshot.5.snappy')
    const treeIn = async (file: Buffer): Promise<unknown> => {
      const tree = new FuzzyTree()
      return (await readSnapshot(new RecordInput(unsnappy([file])), tree)) && [...tree.znodes()]
    }
    const whole = await treeIn(bytes)
    for (const [at, byte] of bytes.entries()) {
      const read = await treeIn(changed(bytes, at, byte ^ 0x55)).catch(
        (error: unknown) => !(error instanceof MalformedError || error instanceof ZxidTooLarge),
      )

      expect([false, whole]).toContainEqual(read)
    }
  })
})

describe('without digests, as in ZooKeeper 3.5', () => {
  const [first, second] = [2 ** 32 + 1, 2 * 2 ** 32 + 1]
  const begun = { 'snapshot.0': empty, 'log.100000001': logOf(first, threeTxns) }
  const fuzzy = { 'snapshot.100000003': snapshotOf([{ path: '' }]) }

  test.each([
    ['a create without its parent', [create('/lost/a', '', 1)], 'but /lost does not exist'],
    [
      'a write to no znode',
      [set('/lost', '', 1), closeSession, remove('/lost')],
      'but /lost does not exist',
    ],
    ['a version that jumps', [set('/a', '', 3)], 'after writes to /a that no file has'],
    ['a count of children that jumps', [create('/c', '', 4)], 'after writes to / that no file has'],
    ['a second create', [create('/b', '', 3)], 'creates /b, which no txn has deleted'],
  ])('%s shows that the end of the epoch before is missing', async (_name, txns, message) => {
    const importing = imported({ ...begun, 'log.200000001': logOf(second, txns) })

    await expect(importing).rejects.toThrow(message)
    await expect(importing).rejects.toThrow(/at zxid 0x200000001, .* ends at 0x100000003/)
  })

  test('a znode may be absent from a snapshot only if a later txn can have deleted it', async () => {
    const after = (...txns: Parameters<typeof logOf>[1]): Promise<unknown> =>
      imported({ ...fuzzy, 'log.100000004': logOf(first + 3, txns) })
    const write = set('/gone', '', 1)

    expect(await after(create('/gone/a', '', 1), set('/gone/a', '', 1), remove('/gone'))).toEqual([
      first + 5,
    ])
    expect(await after(write, closeSession)).toEqual([first + 4])
    await expect(after(write)).rejects.toThrow('/gone does not exist')
    await expect(after(beginSession, write, closeSession)).rejects.toThrow('/gone does not exist')
  })

  test('a snapshot with txns beyond the logs is refused', async () => {
    const ahead = snapshotOf([{ path: '' }, { path: '/late', zxid: 9 }])

    await expect(imported({ 'snapshot.3': ahead, 'log.1': log })).rejects.toThrow(
      /snapshot\.3 .* up to zxid 0x9, but the logs only reach 0x3/,
    )
  })

  test('what cannot be proved gets a note', async () => {
    const later = logOf(second, [set('/a', 'four', 2)])

    expect(await imported(begun)).toEqual([first + 2])
    expect(
      await imported({ ...begun, 'log.200000001': later, currentEpoch: Buffer.from('3') }),
    ).toEqual([
      second,
      expect.stringContaining('only a digest could prove'),
      expect.stringContaining('has reached epoch 3'),
    ])
  })

  test('txns that repeat a zxid are counted in a note', async () => {
    expect(
      await imported({ 'snapshot.0': empty, 'log.1': log, 'log.3': logOf(3, threeTxns.slice(2)) }),
    ).toEqual([3, expect.stringMatching(/txns of .*log\.3 .* left out: 1/)])
  })

  test('allowIncomplete, which the refusal names, imports what there is', async () => {
    const dataDir = folderWith({ ...begun, 'log.200000001': logOf(second, [set('/a', '', 3)]) })
    const notes: string[] = []
    const options = { dataDir, allowIncomplete: true, onNote: (note: string) => notes.push(note) }

    await expect(inspectBackup(importZooKeeper({ dataDir }))).rejects.toThrow(
      'pass allowIncomplete',
    )
    expect(await inspectBackup(importZooKeeper(options))).toMatchObject({ zxid: second })
    expect(notes).toEqual([expect.stringContaining('the import may be incomplete')])
  })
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
  const property = fc.property(edits, async (list) => {
    const tree = new FuzzyTree()
    await readSnapshot(new RecordInput([edited(snapshot, list)]), tree).catch(refused)
    // Checksums that fit, so that the parser of txns gets the damage.
    const [opcode, ...fields] = multi(...threeTxns)
    const hostile = logOf(1, [[opcode, edited(Buffer.concat(fields), list)]])
    await readLog(new RecordInput([hostile]), (txn) => {
      for (const change of txn.changes) tree.apply(change, txn)
    }).catch(refused)
    let count = 0
    const damaged = new RecordInput([edited(log, list.slice(0, 1)), Buffer.alloc(2_000)])
    const ending = await readLog(damaged, () => (count += 1)).catch(refused)
    return ending === 'refused' || count >= 2
  })

  await expect(fc.assert(property, { numRuns: 1_500, seed: 1 })).resolves.toBeUndefined()
})
