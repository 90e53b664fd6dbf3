/** Writes *hints*: small files of a data directory that change often, and that a peer can do without. */
import { rename, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { Directory } from './directory.ts'

/** Replaces the file without a sync. Never rejects. */
export async function replaceHint(directory: Directory, name: string, text: string): Promise<void> {
  const path = join(directory.path, name)
  try {
    if (!directory.isInPlace()) return
    await writeFile(`${path}.new`, text, { mode: 0o600 })
    await rename(`${path}.new`, path)
  } catch {
    // The earlier record stays.
  }
}

/** Writes one record at a time, in the background. */
export class HintWriter<T> {
  /** Resolves when all records so far are written. */
  written = Promise.resolve()
  readonly #write: (record: T) => Promise<void>
  /** The record that waits for the write in flight. A later one replaces it. */
  #next: T | undefined

  constructor(write: (record: T) => Promise<void>) {
    this.#write = write
  }

  /** Runs the task after the records so far, and before later ones. */
  interpose(task: () => Promise<void>): Promise<void> {
    const done = this.written.then(task)
    this.written = done.catch(() => undefined)
    return done
  }

  note(record: T): void {
    const isQueued = this.#next !== undefined
    this.#next = record
    if (isQueued) return
    this.written = this.written.then(() => {
      const latest = this.#next ?? record
      this.#next = undefined
      return this.#write(latest)
    })
  }
}
