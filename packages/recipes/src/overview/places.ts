/** Maps a znode path back to the application's names: `/shop/locks/invoice%2F7` is `invoice/7` in the group `/shop`. */
import { decodeName } from '../support/encoding/names.ts'

/** Identifies a lock, a job or a set of partitions, by its name and by its znode. */
export interface Place {
  /** The name that the application gave, such as `invoice/7`. */
  readonly name: string
  /** The path that its processes have joined, such as `/shop`; `undefined` if they did not use `join`. */
  readonly group: string | undefined
  /** The path of the znode. */
  readonly path: string
}

/** The znodes that `join` creates below the joined path. */
const folders = new Set([
  'locks',
  'semaphores',
  'leaders',
  'jobs',
  'once',
  'partitions',
  'schedules',
  'queues',
  'topics',
  'maps',
  'direct-maps',
  'limiters',
])

/** Returns true for the name of such a znode. */
export function isFolder(name: string): boolean {
  return folders.has(name)
}

/** Returns the last element of a path. */
export function lastOf(path: string): string {
  return path.slice(path.lastIndexOf('/') + 1)
}

/** Returns the path without its last element. */
export function parentOf(path: string): string {
  return path.slice(0, path.lastIndexOf('/')) || '/'
}

/** Returns the place of a znode. */
export function placeOf(path: string): Place {
  const folder = parentOf(path)
  const isJoined = folder !== '/' && folders.has(lastOf(folder))
  return isJoined
    ? { name: decodeName(lastOf(path)), group: parentOf(folder), path }
    : { name: path, group: undefined, path }
}

/** Compares by path, so that lists have a stable order. */
export function byPath(a: { readonly path: string }, b: { readonly path: string }): number {
  return a.path < b.path ? -1 : 1
}
