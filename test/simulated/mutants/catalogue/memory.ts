/** Mutants of the memory that a peer reuses. */
import { failing, swarm, type Mutant } from '../mutant.ts'

const core = 'packages/core/src'
const pool = `${core}/tree/data-pool.ts`
const poolTests = 'packages/core/test/tree/data-pool'
const reuseTests = 'packages/core/test/tree/reused-memory'
const replacedTests = 'packages/conclave/test/driver/replaced-tree'
const replacedTree = 'packages/conclave/src/peer/driver/replaced-tree.ts'

/** The id, the bug, the edit, and what finds it. */
type Row = readonly [
  string,
  string,
  [file: string, from: string, to: string],
  Mutant['found'],
  string[]?,
]

const rows: readonly Row[] = [
  [
    'X900',
    'a read returns a view of the tree instead of a copy',
    [`${core}/state/read.ts`, '{ data: znode.data,', '{ data: znode.borrowData(),'],
    failing(reuseTests, 'D7: reads, scans and checkpoints'),
  ],
  [
    'X901',
    'a watch event has a view of the tree instead of a copy',
    [`${core}/host/notify-sessions.ts`, 'null : znode.data,', 'null : znode.borrowData(),'],
    swarm(),
    ['W1', 'W6', 'W7'],
  ],
  [
    'X902',
    'the record of a checkpoint has a view of the tree instead of a copy',
    [`${core}/tree/tree.ts`, 'borrows === true ?', 'borrows !== null ?'],
    swarm(),
    ['D2'],
  ],
  [
    'X903',
    'a scan keeps a view of a znode that is about to change',
    [
      `${core}/tree/scan.ts`,
      'const { data, acl } = znode',
      'const [data, acl] = [znode.borrowData(), znode.acl]',
    ],
    failing(reuseTests, 'D7: reads, scans and checkpoints'),
  ],
  [
    'X904',
    'a set overwrites the data of a recent change',
    [
      `${core}/tree/tree.ts`,
      'znode.keeper?.keepData(znode)\n    this.data.write',
      'this.data.write',
    ],
    swarm(),
    ['W1', 'W6'],
  ],
  [
    'X905',
    'a delete frees the data of a recent change',
    [`${core}/tree/tree.ts`, 'znode.keeper?.keepData(znode)\n    this.data.free', 'this.data.free'],
    failing(reuseTests, 'D7, W6: a recent change'),
  ],
  [
    'X906',
    'forgetting a change drops the data of later changes',
    [
      `${core}/session/recent-changes.ts`,
      'dropBefore(this.#number(slot, fields.queueEnd))',
      'dropBefore(this.#data.end)',
    ],
    failing(reuseTests, 'D7, W6: a recent change'),
  ],
  [
    'X907',
    'the value that fills a freed slot is moved without its bytes',
    [pool, ';(last.place as Uint8Array).set(viewOf(slab, dataAt, dataLength), last.dataAt)', ''],
    swarm(),
    ['D1', 'D2', 'C3', 'C10', 'W1', 'W6'],
  ],
  [
    'X908',
    'a slab is given away while it has a value',
    [pool, 'this.#holders.length >= usedSlots', 'this.#holders.length > usedSlots + 1'],
    failing(poolTests, 'D7: every value and every earlier copy'),
  ],
  [
    'X909',
    'a longer value is written into the slot of a shorter one',
    [
      pool,
      'holder.place === null || slotBytesOf(holder.dataLength) !== slotBytes',
      'holder.place === null || slotBytes === 0',
    ],
    failing(poolTests, 'D7: every value and every earlier copy'),
  ],
  [
    'X910',
    'the pieces of a large value are never freed',
    [pool, 'for (const piece of place.toReversed()) this.free(piece)', 'holder.slot = 0'],
    failing(poolTests, 'need at most 15% more'),
  ],
  [
    'X911',
    'a block of the queue is reused while it has bytes',
    [
      `${core}/byte-queue.ts`,
      'this.#start - this.#blocksStart >= blockBytes',
      'this.#start > this.#blocksStart',
    ],
    failing(reuseTests, 'D7: a queue of bytes'),
  ],
  [
    'X912',
    'a value is offloaded while its checkpoint is still running',
    [`${core}/tree/dirty-set.ts`, '< this.#generation - 1', '< this.#generation'],
    failing(reuseTests, 'D8: a tree has the same values'),
    ['D8'],
  ],
  [
    'X913',
    'a replaced tree stays offloaded although a scan reads it',
    [replacedTree, 'tree.scans.size > 0', 'tree.scans.size < 0'],
    failing(replacedTests, 'D8: a scan'),
    ['D8'],
  ],
  [
    'X914',
    'a replaced snapshot is deleted while offloaded values are read from it',
    [
      'packages/storage/src/snapshot/level-snapshot.ts',
      'await this.#dataReader?.closed\n    try {',
      'try {',
    ],
    failing(replacedTests, 'D8: a scan'),
    ['D8'],
  ],
]

export const memoryMutants: readonly Mutant[] = rows.map(
  ([id, bug, [file, from, to], found, expects = ['D7']]) => {
    return { id, bug, origin: 'D7', expects, edits: [{ file, from, to }], found }
  },
)
