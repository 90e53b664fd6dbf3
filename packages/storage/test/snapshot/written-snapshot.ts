/** Snapshots on disk, for tests. */
import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { makeZxid } from '@conclave/core/internal'
import { createLevelSnapshot, LevelSnapshot } from '../../src/snapshot/level-snapshot.ts'
import type { SnapshotReader } from '../../src/snapshot/snapshot.ts'
import { MapReplica, MapSink, session, znode } from '../suite/replica.ts'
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
