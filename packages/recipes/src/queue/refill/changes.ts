/** The changes with which a worker brings the jobs of a tail into memory. */
import { deferred, type Change } from '../writing/change.ts'

/** How far a move has got: the number of its first rows that have left the table, and of those that it has taken itself. */
export interface Refilled {
  readonly passedCount: number
  readonly movedCount: number
}

/** Files the arrivals. A tail that is closing takes them into memory instead. The writer does both before it applies a change. */
export const takeArrivals: Change<undefined> = {
  reads: { tail: 'arrivals' },
  bytes: 0,
  isOptional: true,
  apply: () => undefined,
}

/** Moves the first of these rows into memory. All earlier rows of their keys must be among them, and come before them. `bytes` is the size of the first. */
export function moveIn(names: readonly string[], bytes: number): Change<Refilled> {
  return {
    reads: { tail: 'record', size: true, rows: names, batches: names.map((name) => ({ name })) },
    bytes,
    isOptional: true,
    apply(draft, { tail, bytes: queueBytes, maxBytes }) {
      if (tail === undefined) return { passedCount: names.length, movedCount: 0 }
      let [passedCount, movedCount] = [0, 0]
      for (const name of names) {
        const [stored, data] = [draft.stored(name), tail.dataOf(name)]
        if (stored !== undefined && data !== undefined && stored.stage !== 'arriving') {
          if (!draft.hasRoomFor(data.length + stored.textBytes)) break
          const isInReserve = queueBytes + draft.growth.bytes >= maxBytes || undefined
          // The database has lost the commit that deleted this row.
          if (stored.stage === undefined) draft.deleteStaleRow(name)
          else if (!draft.moveIn(name, data, { number: tail.number + 1, isInReserve })) break
          movedCount += 1
        }
        passedCount += 1
      }
      return passedCount === 0 ? deferred : { passedCount, movedCount }
    },
  }
}

/** Lets what may give way do so, as an add to a full queue does. */
export function makeRoom(bytes: number): Change<undefined> {
  return {
    reads: {},
    bytes: 0,
    isOptional: true,
    apply: (_, context) => (context.makeRoom(bytes) === 'later' ? deferred : undefined),
  }
}

/** Begins to close a tail whose table was empty at the change with this token. */
export function closeTail(token: string): Change<undefined> {
  return {
    reads: { tail: 'record' },
    bytes: 0,
    isOptional: true,
    apply(draft, { tail }) {
      draft.writesTail ||= tail?.token === token
      return undefined
    },
  }
}
