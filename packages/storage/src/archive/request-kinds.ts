/** Sorts the requests to an object store into kinds. The kind decides on the time limit, and in PostgreSQL on the connection. */
import { isRunKey } from './chain-objects.ts'
import { entriesFolder } from './registry.ts'

/** Commits wait for a `run` and for a `swap`. Only `bulk` requests use a second connection, which a full database refuses. */
export type RequestKind = 'brief' | 'run' | 'swap' | 'bulk'

/** The largest object that a brief request writes. */
const briefBytes = 64 * 1024

/** The kind of each method of `ObjectStore`. */
export const requestKinds = {
  get: (key: string): RequestKind => (key.startsWith(entriesFolder) ? 'brief' : 'bulk'),
  put: (key: string, { length }: Uint8Array): RequestKind =>
    isRunKey(key) ? 'run' : length > briefBytes ? 'bulk' : 'brief',
  list: (maxCount: number | undefined): RequestKind => (maxCount === undefined ? 'bulk' : 'brief'),
  getVersioned: 'brief',
  putFenced: 'run',
  swap: 'swap',
  checkRights: 'brief',
  listFrom: 'brief',
  delete: 'brief',
  deleteFolder: 'brief',
  getAll: 'bulk',
  putAll: 'bulk',
  supplant: 'bulk',
  count: 'bulk',
  folders: 'bulk',
  deleteBelow: 'bulk',
} as const
