/** An object store in memory, for tests. */
import type { ObjectStore, StoredObject } from './object-store.ts'

export class MemoryObjectStore implements ObjectStore {
  readonly objects = new Map<string, { readonly bytes: Uint8Array; readonly version: string }>()
  #writeCount = 0

  async get(key: string): Promise<Uint8Array | null> {
    return this.objects.get(key)?.bytes ?? null
  }

  async put(key: string, bytes: Uint8Array): Promise<void> {
    this.#write(key, bytes)
  }

  async getVersioned(key: string): ReturnType<ObjectStore['getVersioned']> {
    return this.objects.get(key) ?? null
  }

  async swap(key: string, bytes: Uint8Array, version: string | null): Promise<string | null> {
    return (this.objects.get(key)?.version ?? null) === version ? this.#write(key, bytes) : null
  }

  async list(folder: string): Promise<StoredObject[]> {
    return [...this.objects].flatMap(([key, { bytes }]) =>
      key.startsWith(folder) ? { key, bytes: bytes.length } : [],
    )
  }

  async folders(folder: string): Promise<string[]> {
    const keys = [...this.objects.keys()].filter((key) => key.startsWith(folder))
    const paths = keys.map((key) => key.slice(folder.length).split('/'))
    return [...new Set(paths.flatMap(([name = '', below]) => (below === undefined ? [] : name)))]
  }

  async delete(key: string): Promise<void> {
    this.objects.delete(key)
  }

  close(): void {
    // It has no connections.
  }

  #write(key: string, bytes: Uint8Array): string {
    const version = String((this.#writeCount += 1))
    this.objects.set(key, { bytes, version })
    return version
  }
}
