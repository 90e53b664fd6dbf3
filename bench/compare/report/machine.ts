/** Describes the machine, as it is before the comparison. */
import { closeSync, fdatasyncSync, openSync, rmSync, writeSync } from 'node:fs'
import { loadavg } from 'node:os'
import { join } from 'node:path'
import { benchDirectory, environment, median } from '../../harness.ts'
import type { System } from '../systems/system.ts'

export function describeMachine(
  systems: readonly Pick<System, 'about'>[],
): Readonly<Record<string, string>> {
  const { commit = '', cpu = '', fileSystem = '', date = '' } = environment()
  return {
    cpu,
    disk: `${fileSystem}, where a synced write of 4 KiB takes ${syncedWriteMs().toFixed(2)} ms`,
    systems: systems.map(({ about }) => about).join('; '),
    commit,
    load: loadavg()
      .map((load) => load.toFixed(1))
      .join(' '),
    date,
  }
}

/** Returns the median of a hundred writes, which decides how fast any system can write. */
function syncedWriteMs(): number {
  const path = join(benchDirectory(), 'synced-writes')
  const file = openSync(path, 'w')
  const page = Buffer.alloc(4_096, 0x61)
  const tookMs = Array.from({ length: 100 }, () => {
    const begunMs = performance.now()
    // Overwrites one page: a longer file would need a second write, for its length.
    writeSync(file, page, 0, page.length, 0)
    fdatasyncSync(file)
    return performance.now() - begunMs
  })
  closeSync(file)
  rmSync(path)
  return median(tookMs)
}
