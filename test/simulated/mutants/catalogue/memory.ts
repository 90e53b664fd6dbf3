/** Mutants of the memory that a peer reuses. */
import { failing, swarm, type Mutant } from '../mutant.ts'

export const memoryMutants: readonly Mutant[] = [
  {
    id: 'X900',
    bug: 'a read returns a view of the tree instead of a copy',
    expects: ['D7'],
    edits: [
      {
        file: 'packages/core/src/state/read.ts',
        from: '{ data: znode.data,',
        to: '{ data: znode.borrowData(),',
      },
    ],
    found: failing('packages/core/test/tree/reused-memory', 'D7: reads, scans and checkpoints'),
  },
  {
    id: 'X901',
    bug: 'a watch event has a view of the tree instead of a copy',
    expects: ['W1', 'W6', 'W7'],
    edits: [
      {
        file: 'packages/core/src/host/notify-sessions.ts',
        from: 'null : znode.data,',
        to: 'null : znode.borrowData(),',
      },
    ],
    found: swarm(),
  },
  {
    id: 'X902',
    bug: 'the record of a checkpoint has a view of the tree instead of a copy',
    expects: ['D2'],
    edits: [
      {
        file: 'packages/core/src/tree/tree.ts',
        from: 'borrows === true ?',
        to: 'borrows !== null ?',
      },
    ],
    found: swarm(),
  },
  {
    id: 'X904',
    bug: 'a set overwrites the data of a recent change',
    expects: ['W1', 'W6'],
    edits: [
      {
        file: 'packages/core/src/tree/tree.ts',
        from: 'znode.keeper?.keepData(znode)\n    this.data.write',
        to: 'this.data.write',
      },
    ],
    found: swarm(),
  },
  {
    id: 'X907',
    bug: 'the value that fills a freed slot is moved without its bytes',
    expects: ['D1', 'D2', 'C3', 'C10', 'W1', 'W6'],
    edits: [
      {
        file: 'packages/core/src/tree/data-pool.ts',
        from: ';(last.place as Uint8Array).set(viewOf(slab, dataAt, dataLength), last.dataAt)',
        to: '',
      },
    ],
    found: swarm(),
  },
  {
    id: 'X912',
    bug: 'a value is offloaded while its checkpoint is still running',
    expects: ['D8'],
    edits: [
      {
        file: 'packages/core/src/tree/dirty-set.ts',
        from: '< this.#generation - 1',
        to: '< this.#generation',
      },
    ],
    found: failing('packages/core/test/tree/reused-memory', 'D8: a tree has the same values'),
  },
]
