/**
 * Replaces a corrupt database with one that is written from the tree in memory. The log names the database, so the new
 * one takes the old one's name, in two renames. The first of them commits the change, and a start completes it.
 */
import { join } from 'node:path'
import type { Checkpoint } from '@conclave/core/internal'
import {
  makeDirectory,
  pooledFiles,
  removeDirectory,
  rename,
  syncDirectory,
  syncFiles,
} from '../files/files.ts'
import { freeBytesOf } from '../files/free-space.ts'
import { Database } from './database.ts'
import { formatChange, summaryChange } from './keyspace.ts'
import { fillSlice, putChange, sliceRecords } from './level-changes.ts'
import { LevelReader } from './level-reader.ts'

const rebuiltName = 'rebuilt'
const replacedName = 'replaced'
const mib = 1024 * 1024
/** Stays free for the log. A full disk would stop the peer, whose tree may be the only good copy. */
const reservedBytes = 16 * mib

/** Writes a full checkpoint beside the databases in `directory`, makes it durable, and verifies it. */
export async function writeRebuilt(directory: string, checkpoint: Checkpoint): Promise<void> {
  const path = join(directory, rebuiltName)
  await assertRoom(directory, (checkpoint.liveBytes ?? 0) + reservedBytes)
  try {
    await withDatabase(await Database.open(path, true), (database) => fill(database, checkpoint))
    await syncFiles(path)
    await withDatabase(await Database.open(path, false), verify)
  } catch (error) {
    await removeDirectory(path)
    throw error
  }
}

/** Gives the rebuilt database the name of a closed one, which is deleted. */
export async function switchToRebuilt(directory: string, name: string): Promise<void> {
  // Somebody may have deleted it.
  await makeDirectory(join(directory, name))
  await rename(join(directory, name), join(directory, replacedName))
  await syncDirectory(directory)
  await finishRebuild(directory, name)
}

/** Completes a rebuild that is committed, and deletes the files of one that is not. */
export async function finishRebuild(directory: string, name: string): Promise<void> {
  const [found, path] = [await findDatabase(directory, name), join(directory, name)]
  if (found !== path) {
    await rename(found, path)
    await syncDirectory(directory)
  }
  for (const other of await pooledFiles.list(directory)) {
    if (other === rebuiltName || other === replacedName)
      await removeDirectory(join(directory, other))
  }
}

/** Returns the path of a database, even between the two renames. */
export async function findDatabase(directory: string, name: string): Promise<string> {
  const names = new Set(await pooledFiles.list(directory))
  const isSwitching = !names.has(name) && names.has(replacedName) && names.has(rebuiltName)
  return join(directory, isSwitching ? rebuiltName : name)
}

async function assertRoom(directory: string, neededBytes: number): Promise<void> {
  const freeBytes = await freeBytesOf(directory)
  if (freeBytes >= neededBytes) return
  throw new Error(
    `it needs ${Math.ceil(neededBytes / mib)} MiB, but the disk of ${directory} has ${Math.floor(freeBytes / mib)} MiB free`,
  )
}

function withDatabase(
  database: Database,
  work: (database: Database) => Promise<void>,
): Promise<void> {
  return work(database).finally(() => database.close())
}

/** Writes each slice as a batch of its own, so that the data is not in memory twice. */
async function fill(database: Database, checkpoint: Checkpoint): Promise<void> {
  for (let hasMore = true; hasMore;) {
    const batch = database.batch()
    hasMore = fillSlice(batch, checkpoint, sliceRecords.upTo)
    if (!hasMore) {
      putChange(batch, formatChange())
      putChange(batch, summaryChange(checkpoint.summary))
    }
    await batch.write(!hasMore)
  }
}

async function verify(database: Database): Promise<void> {
  const reader = await LevelReader.open(database, 'export')
  while (!(await reader.read()).last);
}
