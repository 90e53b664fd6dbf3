/** Mutants of read leases: one for each rule of read-leases.pml, and those of the code around them. */
import { failing, scenario, type Mutant } from '../mutant.ts'

function mutant(
  id: string,
  bug: string,
  [file, from, to]: readonly [string, string, string],
  found: Mutant['found'],
): Mutant {
  const edits = [{ file: `packages/${file}`, from, to }]
  return { id, bug, origin: '', expects: ['C12'], edits, found }
}

const zab = 'core/src/zab'
const current = 'core/src/peer/current-reads.ts'
const cutOff = scenario('read-leases', 15)
const inZab = (test: string): Mutant['found'] => failing('packages/core/test/zab/read-leases', test)
const inPeers = (test: string): Mutant['found'] =>
  failing('packages/conclave/test/read-leases', test)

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
    'X2203',
    'a lease is granted before a quorum has noted it',
    [
      `${zab}/leading.ts`,
      'this.#leases.step(this.#broadcast.quorumPosition)',
      'this.#leases.step(this.#broadcast.quorumPosition); this.#leases.onRoundConfirmed(Infinity, this.readIndex)',
    ],
    inZab('needs the notes of a quorum'),
  ),
  mutant(
    'X2204',
    'a lease counts from its grant',
    [
      `${zab}/held-lease.ts`,
      'this.end = (this.#requests[at] as Request).end',
      'this.end = { nowMs: this.#nowMs + heldMs, wallMs: this.#wallMs + heldMs }',
    ],
    inZab('counts from its request'),
  ),
  mutant(
    'X2205',
    'a holder uses its lease before it has received the earlier commits',
    [`${zab}/held-lease.ts`, '({ upTo }) => upTo <= last', '({ upTo }) => upTo < Infinity'],
    inZab('counts from its request'),
  ),
  mutant(
    'X2206',
    'a lease has no margin for drift',
    [`${zab}/held-lease.ts`, '0.9 * readLeaseMs', 'readLeaseMs'],
    inZab('counts from its request'),
  ),
  mutant(
    'X2207',
    'a lease outlasts the sleep of its machine',
    [current, ' || wallMs >= this.leaseEnd.wallMs', ''],
    inPeers('has slept'),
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
    'X2210',
    'a leader forgets a lease with its link',
    [
      `${zab}/leading.ts`,
      'this.#leases.onLearnerGone(peer)',
      'this.#leases.onLearnerGone(peer); this.#leases.onJoined(peer)',
    ],
    inZab('waits once for the lease of a holder that'),
  ),
  mutant(
    'X2211',
    'a holder keeps its lease when it leaves its leader',
    [`${zab}/zab.ts`, 'this.#state.heldLease.onLeaderGone()', ''],
    cutOff,
  ),
  mutant(
    'X2212',
    'a holder keeps its lease under a new configuration',
    [`${zab}/state.ts`, 'if (record.page.reconfigures) this.heldLease.drop()', ''],
    inZab('ends with a new configuration'),
  ),
  mutant(
    'X2213',
    'a peer that is no member gets a lease',
    [`${zab}/granted-leases.ts`, 'id === holder && hasLeft === undefined', 'true'],
    inZab('ends with a new configuration'),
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
  mutant(
    'X2215',
    'a new leader ignores its own notes',
    [
      `${zab}/granted-leases.ts`,
      'this.inherit(state.notedLeases.all)',
      'state.notedLeases.replace([])',
    ],
    inZab('that only the leader itself has noted'),
  ),
  mutant(
    'X2216',
    'a new leader ignores the notes of its quorum',
    [`${zab}/leading.ts`, 'this.#leases.inherit(message.leases ?? [])', 'this.#leases.inherit([])'],
    inZab('that only its voter has noted'),
  ),
  mutant(
    'X2217',
    'a peer that has restarted notes no lease',
    [`${zab}/noted-leases.ts`, 'if (this.#hasForgotten) this.note(anyMember)', ''],
    inZab('has just restarted'),
  ),
  mutant(
    'X2218',
    'a holder counts as joined once it has asked to follow',
    [
      `${zab}/leading.ts`,
      "this.#phase = 'synchronization'",
      "this.#phase = 'synchronization'; for (const peer of this.#learners.keys()) this.#leases.onJoined(peer)",
    ],
    inZab('has only asked to follow'),
  ),
  mutant(
    'X2219',
    'the head is closed while a lease lasts',
    ['core/src/formation/archive/ownership/tenure.ts', ' || !state.notedLeases.isEmpty', ''],
    failing('test/simulated/formation/registry/read-leases', 'closes the head'),
  ),
  mutant(
    'X2220',
    'a paused leader grants leases',
    [`${zab}/granted-leases.ts`, ' || state.isPaused()', ''],
    inZab('while the ensemble is paused'),
  ),
  mutant(
    'X2223',
    'a holder whose pages are stuck is renewed for ever',
    [`${zab}/granted-leases.ts`, '!this.#keepsUp(holder) || ', ''],
    inZab('whose pages are stuck'),
  ),
  mutant(
    'X2224',
    "the application's thread ignores the pending writes",
    [
      'conclave/src/thread/messages/shared-lease.ts',
      'return Number(Atomics.load(longs, at))',
      'return 0',
    ],
    inPeers('in shared memory'),
  ),
  mutant(
    'X2225',
    'a read of a map sees a later write of its own app',
    ['recipes/src/table/table.ts', 'this.reads.beforeWrite(path)', ''],
    inPeers('does not see a later write'),
  ),
]
