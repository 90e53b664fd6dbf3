/**
 * Lets the pipelined reads of one step share their copies of large data. A step can run thousands of them, and a copy for
 * each could take gigabytes. Only the endpoint gets these results, and it never changes them.
 */
import { readingOf, type ZnodeReading } from '../state/read.ts'
import { statOf, type Znode } from '../tree/znode.ts'

/** Shorter data is copied for each read. */
export const minSharedReadingBytes = 1024

export class SharedReadings {
  /** The last reading of each path. It needs no limit, because the step's results hold the same data. */
  readonly #readings = new Map<string, ZnodeReading>()

  of(znode: Znode): ZnodeReading {
    if (znode.dataLength < minSharedReadingBytes) return readingOf(znode)
    const last = this.#readings.get(znode.path)
    if (last?.stat.mzxid === znode.mzxid) return { data: last.data, stat: statOf(znode) }
    const reading = readingOf(znode)
    this.#readings.set(znode.path, reading)
    return reading
  }

  endStep(): void {
    if (this.#readings.size > 0) this.#readings.clear()
  }
}
