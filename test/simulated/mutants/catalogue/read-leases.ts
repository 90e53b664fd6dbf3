/** Mutants of read leases: one for each rule of read-leases.pml, and those of the code around them. */
import { scenario, type Mutant } from '../mutant.ts'

function mutant(
  id: string,
  bug: string,
  [file, from, to]: readonly [string, string, string],
  found: Mutant['found'],
): Mutant {
  const edits = [{ file: `packages/${file}`, from, to }]
  return { id, bug, expects: ['C12'], edits, found }
}

const zab = 'core/src/zab'
const current = 'core/src/peer/current-reads.ts'

const cutOff = scenario('read-leases', 15)

export const readLeaseMutants: readonly Mutant[] = [
  mutant(
    'X2200',
    'a holder reads a znode that a received page changes',
    [
      current,
      'isTracked(path) && !this.pendingPages.some((page) => this.#changes(page, path))',
      'isTracked(path)',
    ],
    cutOff,
  ),
  mutant(
    'X2201',
    'a pending create or delete does not mark the parent',
    [current, 'paths.push(txn.path, parentOf(txn.path))', 'paths.push(txn.path)'],
    cutOff,
  ),
  mutant(
    'X2202',
    'the pending end of a session does not mark its ephemerals',
    [current, "txn.type === 'close-session'", "txn.type === 'close-session' && false"],
    cutOff,
  ),
  mutant(
    'X2208',
    'a commit does not wait for the holders',
    [`${zab}/broadcast.ts`, 'this.#leases.receivedByHolders(), unsaved', 'Infinity, unsaved'],
    cutOff,
  ),
  mutant(
    'X2209',
    'an early commit does not wait for the holders',
    [`${zab}/broadcast.ts`, 'Math.min(durable, this.#leases.receivedByHolders(peer))', 'durable'],
    cutOff,
  ),
  mutant(
    'X2211',
    'a holder keeps its lease when it leaves its leader',
    [`${zab}/zab.ts`, 'this.#state.heldLease.onLeaderGone()', ''],
    cutOff,
  ),
  mutant(
    'X2214',
    'a new leader does not wait for earlier leases',
    [
      `${zab}/leading.ts`,
      'if (!state.notedLeases.isEmpty || this.unsaved',
      'state.notedLeases.replace([]); if (this.unsaved',
    ],
    cutOff,
  ),
]
