/** A worker's copy of the entries of one step log. Entries never change, so it only has to read those that it lacks. */
import { CoordinationError, type Session } from '@conclave/core'
import { findEach } from '../../support/calls/find-each.ts'
import { retry } from '../../support/writes/retry.ts'
import { parseEntry, type StepLog } from '../format/step-log.ts'
import type { QueueState } from '../queue-state.ts'

/** The paths of a whole log could exceed the size of a request. */
const entriesPerRead = 250

export interface Entry {
  readonly index: number
  readonly value: Uint8Array
}

export class LogCopy {
  readonly #entries = new Map<string, Entry>()
  /** It has all entries below this index. */
  #count = 0

  get(key: string): Entry | undefined {
    return this.#entries.get(key)
  }

  add(index: number, data: Uint8Array): Entry {
    const { key, value } = parseEntry(data)
    const entry = { index, value }
    this.#entries.set(key, entry)
    if (index === this.#count) this.#count += 1
    return entry
  }

  /** Reads the entries that it lacks. The session must have seen the write of this summary. */
  async catchUp(state: QueueState, session: Session, { name, count }: StepLog): Promise<void> {
    while (this.#count < count) {
      const from = this.#count
      const length = Math.min(count - from, entriesPerRead)
      const paths = Array.from({ length }, (_, at) => state.layout.entry(name, from + at))
      const found = await retry(state.dependenciesIn(session), () => findEach(session, paths))
      for (const [at, path] of paths.entries()) {
        const data = found[at]?.data
        if (data === undefined) {
          const message = `a saved step is missing: its job was removed, or somebody has deleted ${path}`
          throw new CoordinationError('NO_NODE', message, { path })
        }
        this.add(from + at, data)
      }
    }
  }
}
