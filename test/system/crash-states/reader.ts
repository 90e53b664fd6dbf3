/**
 * A process that opens directories as a restart would, one at a time. It receives an image and
 * answers with what it found. readers.ts starts it, so that a directory that hangs or kills its
 * reader is reported.
 */
import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { CoordinationError } from '@conclave/core/internal'
import { blockingFiles } from '@conclave/storage'
import { countSplitKeys, Told } from '@conclave/storage/suite'
import type { Found } from './facts.ts'
import { logFactOf, openMapStore, readBack } from './store-life.ts'

const scratch = process.argv[2] ?? ''

type Files = ReadonlyMap<string, Uint8Array | null>

/** Writes files and directories below `directory`. */
function build(directory: string, files: Files): void {
  for (const [path, content] of files) {
    if (content === null) mkdirSync(join(directory, path))
    else writeFileSync(join(directory, path), content)
  }
}

async function open(dir: string): Promise<Found> {
  try {
    // A thread for each log would take most of the time. Those of the recorded lives have one.
    const store = await openMapStore({ dir, told: new Told(), files: blockingFiles })
    try {
      const { recovered } = store
      const read = await readBack(store)
      return {
        type: 'opened',
        log: logFactOf(recovered),
        summary: recovered.replica.summary,
        read,
      }
    } finally {
      await store.close()
      assert.equal(await countSplitKeys(join(dir, 'snapshot', '1')), 0, 'a key is still split')
    }
  } catch (error) {
    if (error instanceof CoordinationError) {
      return { type: 'refused', code: error.code, message: error.message }
    }
    return { type: 'broken', message: error instanceof Error ? (error.stack ?? '') : String(error) }
  }
}

interface Order {
  readonly files: Files
  /** The path of the peer's directory among the files. */
  readonly path: string
}

process.on('message', ({ files, path }: Order) => {
  const directory = mkdtempSync(join(scratch, 'state-'))
  build(directory, files)
  void open(join(directory, path)).then((found) => {
    rmSync(directory, { recursive: true })
    process.send?.(found)
  })
})
