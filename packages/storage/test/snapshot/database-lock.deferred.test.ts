/** LevelDB's errors about its lock, which have one code for different causes. */
import { join } from 'node:path'
import { expect, test } from 'vitest'
import {
  Database,
  DatabaseLockedError,
  lockingError,
  NoLocksError,
} from '../../src/snapshot/database.ts'
import { temporaryDirectory } from '../temporary-directory.ts'

test('a lock that is held is reported as held', async () => {
  const path = join(temporaryDirectory(), 'lock')
  const database = await Database.openLock(path)

  await expect(Database.openLock(path)).rejects.toBeInstanceOf(DatabaseLockedError)
  await database.close()

  for (const message of [
    'IO error: lock /data/lock/LOCK: Resource temporarily unavailable',
    'IO error: lock /data/lock/LOCK: Permission denied',
    'IO error: LockFile C:\\data\\lock\\LOCK: The process cannot access the file.',
  ]) {
    expect(lockingError(message)).toBeInstanceOf(DatabaseLockedError)
  }
})

test('a file system without locks is not reported as a lock that is held', () => {
  for (const text of [
    'No locks available',
    'Function not implemented',
    'Operation not supported',
  ]) {
    const error = lockingError(`IO error: lock /data/lock/LOCK: ${text}`)
    expect(error).toBeInstanceOf(NoLocksError)
    expect(error.message).toContain(text)
  }
})
