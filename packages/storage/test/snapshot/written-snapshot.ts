/** Snapshots on disk, for tests. */
import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import {
  makeZxid,
  recordOf,
  type SnapshotRecord,
  type SnapshotSummary,
} from '@conclave/core/internal'
import type { FilesReader } from '../../src/snapshot/files-reader.ts'
import { readEntry } from '../../src/snapshot/keyspace.ts'
import { createLevelSnapshot, LevelSnapshot } from '../../src/snapshot/level-snapshot.ts'
import { znodesIn } from '../../src/snapshot/snapshot-part.ts'
import { ChunkUnpacker } from '../../src/snapshot/snapshot-transfer.ts'
import type { SnapshotReader } from '../../src/snapshot/snapshot.ts'
import { digestOf, MapReplica, MapSink, session, znode } from '../suite/replica.ts'
import { temporaryDirectory } from '../temporary-directory.ts'

export const createSink = () => new MapSink()

/** Opens the snapshot in a directory. */
export function open(directory: string, name = '1'): Promise<LevelSnapshot<MapReplica>> {
  return LevelSnapshot.open({ directory, name, createSink })
}

/** Creates and closes a snapshot with some znodes and sessions. */
export async function written(znodes = 20): Promise<{ directory: string; replica: MapReplica }> {
  const directory = join(temporaryDirectory(), 'snapshot')
  await createLevelSnapshot(directory)
  const snapshot = await open(directory)
  const replica = new MapReplica()
  for (let index = 0; index < znodes; index += 1) replica.put(znode(`/znode-${index}`))
  replica.putSession(session(1))
  replica.end = { last: makeZxid(1, 7), crc: 77 }
  await snapshot.write(replica.freeze())
  await snapshot.close()
  return { directory, replica }
}

/** Returns the largest file with this ending, which contains the checkpoint. */
export function fileIn(directory: string, ending: string): string {
  const paths = readdirSync(directory)
    .filter((name) => name.endsWith(ending))
    .map((name) => join(directory, name))
  const sizes = paths.map((path) => statSync(path).size)
  return paths[sizes.indexOf(Math.max(...sizes))] as string
}

/** Reads a whole snapshot, and closes its reader. */
export async function allOf(reader: SnapshotReader): Promise<Buffer> {
  const chunks: Uint8Array[] = []
  for (let isLast = false; !isLast;) {
    const { bytes, last } = await reader.read()
    chunks.push(bytes)
    isLast = last
  }
  await reader.close()
  return Buffer.concat(chunks)
}

/** Reads a whole snapshot from a database. Returns a text that only the same records and summary have. */
export async function recordsOf(reader: SnapshotReader): Promise<string> {
  const records: SnapshotRecord[] = []
  const unpacker = new ChunkUnpacker()
  while (!unpacker.isComplete) {
    for (const [key, value] of unpacker.take((await reader.read()).bytes)) {
      const entry = readEntry(key, value)
      if (entry.type === 'record') records.push(entry.record)
    }
  }
  await reader.close()
  return textOf(reader.summary, records)
}

/** Does the same with files. */
export async function recordsInFiles(reader: FilesReader): Promise<string> {
  const records: SnapshotRecord[] = []
  for (let isLast = false; !isLast;) {
    const part = await reader.read()
    records.push(...part.others)
    for (const znode of znodesIn(part)) records.push({ type: 'znode', znode: recordOf(znode) })
    isLast = part.last
  }
  await reader.close()
  return textOf(reader.summary, records)
}

function textOf(summary: SnapshotSummary, records: readonly SnapshotRecord[]): string {
  const replica = new MapReplica()
  for (const record of records) {
    if (record.type === 'znode') replica.put(record.znode)
    if (record.type === 'session') replica.putSession(record.session)
  }
  return JSON.stringify([summary, records.length, digestOf(replica)])
}
