/** A workload without calls of its own: it stores large data on request, and reads it back. */
import { hash, randomBytes } from 'node:crypto'
import type { App } from 'conclave/recipes'

/** Random, so that nothing compresses it. */
const partBytes = 256 * 1024

export function ballast(app: App) {
  const parts = app.map<Uint8Array>('ballast')
  const keysOf = (bytes: number): string[] =>
    Array.from({ length: Math.ceil(bytes / partBytes) }, (_, at) => String(at))
  return {
    /** Returns the hash of each part. */
    async store(bytes: number): Promise<string[]> {
      const hashes: string[] = []
      for (const key of keysOf(bytes)) {
        const part = randomBytes(partBytes)
        await parts.set(key, part)
        hashes.push(hash('sha256', part))
      }
      return hashes
    },

    /** Returns the hashes of the parts that this replica has. */
    async readBack(bytes: number): Promise<string[]> {
      const hashes: string[] = []
      for (const key of keysOf(bytes)) hashes.push(hash('sha256', (await parts.get(key)) ?? ''))
      return hashes
    },
  }
}
