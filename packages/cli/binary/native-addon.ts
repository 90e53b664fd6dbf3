/**
 * Loads the native addon from the executable. The system can only load it from a file, so it is written
 * once into a folder that only this user can access: in the temporary directory, or else in the data directory that
 * `loadLevel` has named. Files of other users and incomplete files are never loaded.
 */
import { createHash, randomUUID } from 'node:crypto'
import {
  chmodSync,
  lstatSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { getRawAsset } from 'node:sea'
import { getEnvironmentData } from 'node:worker_threads'

/**
 * Returns the exports of the addon in this asset. Throws an error with the folder, the reason and a
 * fix.
 */
export function loadAddon(asset: string): unknown {
  const bytes = Buffer.from(getRawAsset(asset))
  const uid = process.getuid?.() ?? 0
  const name = `conclave-${String(uid)}`
  const dir = getEnvironmentData('conclave:dir')
  const addon: { exports: unknown } = { exports: {} }
  let folder = join(tmpdir(), name)
  try {
    try {
      makeFolder(folder)
      assertPrivate(folder, uid)
      process.dlopen(addon, fileWith(bytes, folder))
    } catch (error) {
      // The temporary directory may be read-only, or forbid executable files.
      if (typeof dir !== 'string' || (error as NodeJS.ErrnoException).code === undefined)
        throw error
      // The dot hides the folder from the check for an empty data directory.
      folder = resolve(dir, `.${name}`)
      mkdirSync(folder, { mode: 0o700, recursive: true })
      // Kubernetes opens all folders of a volume to the pod's `fsGroup` at each mount.
      if (isOwnFolder(folder, uid)) chmodSync(folder, 0o700)
      assertPrivate(folder, uid)
      process.dlopen(addon, fileWith(bytes, folder))
    }
  } catch (error) {
    const why = error instanceof Error ? error.message : String(error)
    throw new Error(
      `cannot load the native part of the database from ${folder}: ${why}; set TMPDIR to a folder that this user can write to, on a file system that allows executable files`,
      { cause: error },
    )
  }
  return addon.exports
}

function makeFolder(folder: string): void {
  try {
    mkdirSync(folder, { mode: 0o700 })
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error
  }
}

/** Does not follow a symbolic link. */
function isOwnFolder(folder: string, uid: number): boolean {
  const found = lstatSync(folder)
  return found.isDirectory() && found.uid === uid
}

function assertPrivate(folder: string, uid: number): void {
  if (!isOwnFolder(folder, uid) || (lstatSync(folder).mode & 0o077) !== 0) {
    throw new Error('it is not a folder that only this user can access')
  }
}

/**
 * Returns a file with these bytes. Safe if several processes do this at once: a file is never
 * incomplete.
 */
function fileWith(bytes: Buffer, folder: string): string {
  const file = join(folder, `${createHash('sha256').update(bytes).digest('hex')}.node`)
  if (isWritten(file, bytes)) return file
  const draft = `${file}.${randomUUID()}`
  try {
    writeFileSync(draft, bytes, { mode: 0o600, flag: 'wx' })
    renameSync(draft, file)
  } finally {
    rmSync(draft, { force: true })
  }
  return file
}

function isWritten(file: string, bytes: Buffer): boolean {
  try {
    return readFileSync(file).equals(bytes)
  } catch {
    return false
  }
}
