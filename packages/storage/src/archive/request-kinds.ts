/** Decides which requests to an object store are brief. Those have a short time limit, and in PostgreSQL their own connection. */
import { entriesFolder } from './registry.ts'

export type RequestKind = 'brief' | 'bulk'

/** The largest object that a brief request writes. */
const briefBytes = 64 * 1024

/** The kind of each method of `ObjectStore`. */
export const requestKinds = {
  get: (key: string): RequestKind => (key.startsWith(entriesFolder) ? 'brief' : 'bulk'),
  /** Also for `putFenced`. */
  put: ({ length }: Uint8Array): RequestKind => (length > briefBytes ? 'bulk' : 'brief'),
  list: (maxCount: number | undefined): RequestKind => (maxCount === undefined ? 'bulk' : 'brief'),
  getVersioned: 'brief',
  swap: 'brief',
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
