/** Loads LevelDB's native addon lazily, so that client-only applications also run on platforms without it. */
import { createRequire } from 'node:module'
import { constants } from 'node:os'
import { isMainThread, setEnvironmentData } from 'node:worker_threads'
import { TextDecoder, TextEncoder } from 'node:util'
import { CoordinationError } from '@conclave/core/internal'
import { outsideOfBundle } from '@conclave/runtime'
import type * as level from 'level'

/** Globals that `level` needs while it loads. Jest's jsdom environment lacks them. */
const neededGlobals = Object.entries({ TextDecoder, TextEncoder })

/**
 * Loads `level`. Rejects with `STORAGE_FAILED`, and advice, if the native addon is missing. `dir` is a data directory:
 * the single executable unpacks its addon there if the temporary directory is unusable, also for later threads.
 */
export async function loadLevel(dir?: string): Promise<typeof level> {
  if (dir !== undefined) setEnvironmentData('conclave:dir', dir)
  const missing = neededGlobals.filter(([name]) => !(name in globalThis))
  for (const [name, value] of missing) Reflect.set(globalThis, name, value)
  try {
    const loaded = await import('level')
    if (!isMainThread) keepLoaded()
    return loaded
  } catch (cause) {
    // Keep only the first line: the errors from bundles, and for a missing prebuilt binary, have several.
    const [reason = ''] = String((cause as Partial<Error>).message).split('\n')
    throw new CoordinationError(
      'STORAGE_FAILED',
      `LevelDB cannot be loaded: ${reason}${adviceOn(reason)}`,
      {
        cause,
      },
    )
  } finally {
    for (const [name] of missing) Reflect.deleteProperty(globalThis, name)
  }
}

function adviceOn(reason: string): string {
  if (reason.includes('loading addons is disabled'))
    return ' With --permission, pass --allow-addons'
  return /^(No native build|Cannot find|Dynamic require|__dirname is not)/.test(reason)
    ? `; in a bundled application ${outsideOfBundle}, elsewhere install it again on this machine`
    : ''
}

/** Returns the path of the loaded addon, or an empty string if it is embedded in the executable. */
function loadedFile(): string {
  // Any path works here: all modules share this cache.
  const { cache } = createRequire(process.execPath)
  const files = Object.keys(cache)
  return files.find((file) => /classic[-_]level.*\.node$/.test(file)) ?? ''
}

/** The value of `RTLD_NODELETE`, which Node does not export. Windows has no such flag. */
const neverUnload: Partial<Record<NodeJS.Platform, number>> = { linux: 0x1000, darwin: 0x80 }
let isKept = false

/**
 * Pins the addon in memory until the process exits. Node unloads an addon when the last worker that loaded it exits.
 * LevelDB's background thread never exits, and would crash the process by running unloaded code.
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
