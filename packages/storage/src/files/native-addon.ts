/**
 * The database's native part: loaded when a peer needs it first, so that an application which only
 * connects to others runs where there is none.
 */
import { createRequire } from 'node:module'
import { constants } from 'node:os'
import { isMainThread } from 'node:worker_threads'
import { TextDecoder, TextEncoder } from 'node:util'
import { CoordinationError } from '@conclave/core/internal'
import type * as level from 'level'

/** `level` takes these from the global object while it is loaded. Jest's jsdom has none. */
const neededGlobals = Object.entries({ TextDecoder, TextEncoder })

/** Loads `level`. Rejects with `STORAGE_FAILED`, and the way out, where its native part is missing. */
export async function loadLevel(): Promise<typeof level> {
  const lent = neededGlobals.filter(([name]) => !(name in globalThis))
  for (const [name, value] of lent) Reflect.set(globalThis, name, value)
  try {
    const loaded = await import('level')
    if (!isMainThread) keepLoaded()
    return loaded
  } catch (cause) {
    // What is thrown within a bundle, or on a platform without a prebuilt part, has several lines.
    const [reason = ''] = String((cause as Partial<Error>).message).split('\n')
    const advice = /^(No native build|Cannot find|Dynamic require|__dirname is not)/.test(reason)
      ? '; in a bundled application keep conclave outside the bundle (esbuild: --external:conclave), elsewhere install it again on this machine'
      : ''
    throw new CoordinationError('STORAGE_FAILED', `LevelDB cannot be loaded: ${reason}${advice}`, {
      cause,
    })
  } finally {
    for (const [name] of lent) Reflect.deleteProperty(globalThis, name)
  }
}

/** Returns the file that this process has loaded with `level`; empty in an executable that contains it. */
function loadedFile(): string {
  // Any path works here: all modules share this cache.
  const { cache } = createRequire(process.execPath)
  const files = Object.keys(cache)
  return files.find((file) => /classic[-_]level.*\.node$/.test(file)) ?? ''
}

/** `RTLD_NODELETE`, which Node does not name. Windows has no such flag. */
const neverUnload: Partial<Record<NodeJS.Platform, number>> = { linux: 0x1000, darwin: 0x80 }
let isKept = false

/**
 * Keeps the native part in memory until the process ends. Node unloads it with the last thread that has loaded it, but
 * LevelDB's own thread never ends, and would crash the process if it still ran code of the unloaded file.
 */
function keepLoaded(): void {
  const flag = neverUnload[process.platform]
  const file = loadedFile()
  if (isKept || flag === undefined || file === '') return
  isKept = true
  try {
    process.dlopen({ exports: {} }, file, constants.dlopen.RTLD_LAZY | flag)
  } catch {
    // Other runtimes may refuse the flag. The database works without it.
  }
}
