/** Where an archive keeps its objects: a bucket, a database, a folder or memory. Keys are relative, with `/` between their parts. */

export interface StoredObject {
  readonly key: string
  readonly bytes: number
  /** It is in a storage class that cannot be read at once, such as Glacier. */
  readonly isOffline?: boolean
  readonly isInherited?: boolean
}

export interface VersionedObject {
  readonly bytes: Uint8Array
  readonly version: string
  readonly isInherited?: boolean
}

/** A request has failed, but may succeed a second later, for example because it was throttled. */
export class TransientError extends Error {}

/** The storage has no room for a write, whichever replica sends it. */
export class StorageFullError extends Error {}

/** Every method rejects with an error whose message says what has failed, and what to do. A missing object store is a failure.
 * `signal` cancels a request, if the object store can. */
export interface ObjectStore {
  /**
   * Set for a database. Its requests are cheap, but it can lose its last writes or all of them, and be copied. After each such event,
   * and after a restart, all versions are new, and the objects from before are *inherited*.
   */
  readonly database?:
    | {
        /** True if the operator has declared it the new place of a running service, so that it is no mere copy. */
        readonly isMoveTarget: boolean
      }
    | undefined
  /** True if nothing reads the bytes of a `put` or `putFenced` once it has resolved, so that the caller may free them. */
  readonly copiesBytes?: boolean | undefined
  /** Returns `null` if the object does not exist. */
  get(key: string, signal?: AbortSignal): Promise<Uint8Array | null>
  /** Reads several objects in one request, if the object store can. */
  getAll?(keys: readonly string[], signal?: AbortSignal): Promise<(Uint8Array | null)[]>
  /** Writes an object atomically and durably. */
  put(key: string, bytes: Uint8Array, signal?: AbortSignal): Promise<void>
  /** Writes an object only if the head has this version, and keeps that version meanwhile, if the object store can. Returns false otherwise. */
  putFenced?(
    key: string,
    bytes: Uint8Array,
    version: string,
    signal?: AbortSignal,
  ): Promise<boolean>
  /** Writes several objects with distinct keys in one request, if the object store can. */
  putAll?(objects: ReadonlyMap<string, Uint8Array>, signal?: AbortSignal): Promise<void>
  /** Reads an object that only `swap` writes. */
  getVersioned(key: string, signal?: AbortSignal): Promise<VersionedObject | null>
  /**
   * Replaces the object if it has this version, or creates it if `version` is `null`. Returns the new version, or `null`
   * after a conflict. A conflict and a failure both leave open whether the write took effect.
   */
  swap(
    key: string,
    bytes: Uint8Array,
    version: string | null,
    signal?: AbortSignal,
  ): Promise<string | null>
  /** Only in a database: a `swap` that also moves the former object, and all inherited ones, to the new prefix `keptAs`. It is atomic. */
  supplant?(
    key: string,
    bytes: Uint8Array,
    version: string,
    keptAs: string,
    signal?: AbortSignal,
  ): Promise<string | null>
  /** Rejects unless `put` and `swap` are allowed, and writes nothing, if the object store can. */
  checkRights?(signal?: AbortSignal): Promise<void>
  /** Lists the objects below a folder, such as `chains/`, in any order. It may stop after `maxCount`. */
  list(folder: string, maxCount?: number, signal?: AbortSignal): Promise<StoredObject[]>
  /** Lists the objects of a folder from the key `from` on, if the object store can. */
  listFrom?(folder: string, from: string, signal?: AbortSignal): Promise<StoredObject[]>
  /** Counts the keys from `from` to before `to`, if the object store can. Its `list` then takes any beginning of a key as the folder. */
  count?(from: string, to: string, signal?: AbortSignal): Promise<number>
  /** Lists the names of the folders directly below a folder, in any order. They may be empty. */
  folders(folder: string, signal?: AbortSignal): Promise<string[]>
  /** Deletes an object, if it exists. */
  delete(key: string, signal?: AbortSignal): Promise<void>
  /** Deletes all objects below a folder in one atomic request, if the object store can. */
  deleteBelow?(folder: string, signal?: AbortSignal): Promise<void>
  /** Deletes an empty folder. Only an object store whose folders can outlast their objects needs it. */
  deleteFolder?(folder: string, signal?: AbortSignal): Promise<void>
  /** Frees its connections. */
  close(): void
}
