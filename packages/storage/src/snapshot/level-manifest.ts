/**
 * Parses LevelDB's MANIFEST, and repairs it after a power failure. MANIFEST lists the database's tables as a sequence
 * of edits, each synced before the next is written.
 *
 * LevelDB writes an edit, then syncs the directory, then syncs the edit. After a power failure in between, the edit can
 * be on disk without the directory entry of a table that it adds, and LevelDB fails to open. The files that the edit
 * replaces are only removed after its sync, so they still exist. Dropping the edit therefore restores the previous
 * state (ADR 0014).
 */
import { open, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { isError } from '@conclave/core/internal'
import { isMissing, pooledFiles } from '../files/files.ts'
import { internalKeyIn, logRecords, Reader, type InternalKey } from './level-bytes.ts'

/** The database after some of the edits. */
export interface Version {
  /** Its tables, by their numbers. */
  readonly tables: ReadonlyMap<number, { readonly level: number; readonly first: InternalKey }>
  /** The oldest log that is not in the tables yet; 0 if none was named. */
  readonly log: number
  /** No entry of a table has a higher sequence number. */
  readonly lastSequence: number
}

interface Manifest {
  readonly path: string
  readonly version: Version
  /** The version without the last edit, which begins at `lastAt`. */
  readonly before: Version
  readonly lastAt: number
  /** False if more bytes follow the last complete edit, which proves that the edit was synced. */
  readonly endsWithLast: boolean
}

/** Returns the database as LevelDB will find it. It has no tables if MANIFEST cannot be read. */
export async function versionOf(directory: string): Promise<Version> {
  return (await readManifest(directory))?.version ?? noVersion
}

/**
 * Returns the last edit of MANIFEST if power failed before the edit took effect: a table that it adds is missing, and
 * everything that it replaces is still there. Otherwise returns `null`.
 */
async function unfinishedEdit(
  directory: string,
): Promise<Pick<Manifest, 'path' | 'lastAt'> | null> {
  const manifest = await readManifest(directory)
  if (manifest === null || !manifest.endsWithLast) return null
  const names = new Set(await pooledFiles.list(directory))
  const { version, before } = manifest
  return hasAllFiles(version, names) || !hasAllFiles(before, names) ? null : manifest
}

/** Cuts off an unfinished edit, durably. All other cases are left to LevelDB. */
export async function dropUnfinishedEdit(directory: string): Promise<void> {
  const unfinished = await unfinishedEdit(directory)
  if (unfinished === null) return
  const file = await open(unfinished.path, 'r+')
  try {
    await file.truncate(unfinished.lastAt)
    await file.sync()
  } finally {
    await file.close()
  }
}

/** True if all tables of a version exist, and its log, which only a later version may delete. */
function hasAllFiles({ tables, log }: Version, names: ReadonlySet<string>): boolean {
  return names.has(logName(log)) && [...tables.keys()].every((one) => names.has(tableName(one)))
}

/** Returns the name of a table's file. */
export function tableName(number: number): string {
  return fileName(number, 'ldb')
}

/** Returns the name of a journal's file. */
export function logName(number: number): string {
  return fileName(number, 'log')
}

function fileName(number: number, ending: string): string {
  return `${String(number).padStart(6, '0')}.${ending}`
}

const noVersion: Version = { tables: new Map(), log: 0, lastSequence: 0 }

/** Reads MANIFEST. Returns `null` if that is not possible. */
async function readManifest(directory: string): Promise<Manifest | null> {
  try {
    const current = await readFile(join(directory, 'CURRENT'), 'latin1')
    const [name] = /^MANIFEST-\d+(?=\n$)/.exec(current) ?? []
    if (name === undefined) return null
    const path = join(directory, name)
    return parse(path, await readFile(path))
  } catch (error) {
    // LevelDB reads the same file with the same checksums, and reports the problem.
    if (isMissing(error) || (isError(error) && error.name === 'RangeError')) return null
    throw error
  }
}

function parse(path: string, bytes: Buffer): Manifest {
  let before = noVersion
  let version = before
  let lastAt = 0
  let end = 0
  for (const record of logRecords(bytes)) {
    before = version
    version = withEdit(before, new Reader(record.content))
    lastAt = record.at
    end = record.end
  }
  return { path, version, before, lastAt, endsWithLast: end === bytes.length }
}

/** Tags in an edit. A tag that is not listed is followed by one number only. */
const editTags = {
  comparator: 1,
  log: 2,
  lastSequence: 4,
  compactPointer: 5,
  deletedFile: 6,
  newFile: 7,
} as const

/** Applies one edit. Skips the fields that are not needed here. */
function withEdit(before: Version, reader: Reader): Version {
  const tables = new Map(before.tables)
  let { log, lastSequence } = before
  while (!reader.isAtEnd) {
    const tag = reader.varint()
    if (tag === editTags.comparator) reader.skip(reader.varint())
    else if (tag === editTags.log) log = reader.varint()
    else if (tag === editTags.lastSequence) lastSequence = reader.varint()
    else if (tag === editTags.compactPointer) {
      reader.varint()
      reader.skip(reader.varint())
    } else if (tag === editTags.deletedFile) {
      reader.varint()
      tables.delete(reader.varint())
    } else if (tag === editTags.newFile) {
      // Its level, number and size, then its first and its last key.
      const [level, number] = [reader.varint(), reader.varint()]
      reader.varint()
      tables.set(number, { level, first: internalKeyIn(reader.take(reader.varint())) })
      reader.skip(reader.varint())
    } else reader.varint()
  }
  return { tables, log, lastSequence }
}
