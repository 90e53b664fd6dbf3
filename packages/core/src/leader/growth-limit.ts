/**
 * Decides which writes a leader refuses when the tree has outgrown the memory of its container. Only growth is refused,
 * and bulk data first, so that coordination continues (ADR 0060).
 *
 * The driver measures the memory, and sets the budget. Only the leader checks it, before it creates the txn, so all
 * peers apply the same txns however much memory they have.
 */
import { footprintOf, maxSmallValueBytes, type MemoryBudget } from '../budgets.ts'
import { noSession } from '../ids.ts'
import { anyVersion, type Operation } from '../state/request.ts'
import type { OutstandingChanges } from './outstanding-changes.ts'

/** The sizes of the tree at which a share ends. */
const marks = {
  evicting: (budget) => budget.evictingBytes,
  // A full cache ends at `evicting`. If that leaves no room below `full`, the room for small values is shared instead.
  backlog: ({ evictingBytes, maxBytes, smallValueBytes }) =>
    (evictingBytes + (evictingBytes < maxBytes ? maxBytes : Math.max(maxBytes, smallValueBytes))) /
    2,
  full: (budget) => budget.maxBytes,
  measured: (budget) => budget.smallValueBytes,
  halfReserve: (budget) => budget.maxBytes + budget.reserveBytes / 2,
  reserve: (budget) => budget.maxBytes + budget.reserveBytes,
  never: () => Infinity,
} satisfies Record<string, (budget: MemoryBudget) => number>

/** Until the tree reaches a mark, one request may add `bytes`. */
interface Share {
  readonly until: keyof typeof marks
  readonly bytes: number
}

/** The classes of write. A request can be in several, and gets the largest of their shares. */
const shares = {
  /** Its sender can evict a real part of the data instead. Such a request is in no other class. */
  evicting: { until: 'evicting', bytes: Infinity },
  /** It adds jobs to a queue, and its sender can wait. Such a request is in no other class. */
  backlog: { until: 'backlog', bytes: Infinity },
  ordinary: { until: 'full', bytes: Infinity },
  /** All its values are small, or all that its sender could evict is. */
  small: { until: 'measured', bytes: Infinity },
  /** It is not a transaction that creates data beside checks or other changes, as bulk data is written. */
  single: { until: 'halfReserve', bytes: 4_096 },
  /** It creates nothing. The share is for a state or a number that gets longer. */
  overwriting: { until: 'reserve', bytes: 256 },
  /** It creates a znode with a TTL. */
  expiring: { until: 'reserve', bytes: 4_096 },
  /** It creates an ephemeral znode, or touches one and creates nothing. */
  owned: { until: 'reserve', bytes: Infinity },
  /** It creates an ephemeral znode, and no data that outlasts it. The share is enough for all ancestors. */
  ephemeral: { until: 'never', bytes: 4_096 },
} satisfies Record<string, Share>

type WriteClass = keyof typeof shares

/** Evicting less than this part of the tree would lose data, and make no room worth having. */
const minEvictablePart = 1 / 16

export interface GrowthLimit {
  /** By how much the request may grow the tree's footprint. A request that finds room may take it beyond the budget. */
  readonly bytes: number
  /** The index of the operation that a refusal names. Naming an offer to evict declines it. */
  readonly operation: number
}

/** Returns the limit for the operations of one request. Call this before their changes are made. */
export function growthLimit(
  budget: MemoryBudget,
  changes: OutstandingChanges,
  operations: readonly Operation[],
): GrowthLimit {
  const treeBytes = footprintOf(changes.znodeCount, changes.treeBytes)
  const offer = offerOf(operations, treeBytes)
  const open = classesOf(operations, offer, changes)
    .map((name) => shares[name])
    .filter(({ until }) => treeBytes < marks[until](budget))
  return {
    bytes: Math.max(0, ...open.map(({ bytes }) => bytes)),
    operation:
      offer === 'declined'
        ? 0
        : operations.findLastIndex(({ type }) => type === 'create' || type === 'set'),
  }
}

function classesOf(
  operations: readonly Operation[],
  offer: Offer,
  changes: OutstandingChanges,
): WriteClass[] {
  if (offer === 'accepted') return ['evicting']
  if (isBacklog(operations)) return ['backlog']
  const creates = operations.filter((one) => one.type === 'create')
  const createsData = creates.some(
    (one) => one.mode !== 'ephemeral' && one.mode !== 'container' && lengthOf(one) > 0,
  )
  const createsEphemeral = creates.some(({ mode }) => mode === 'ephemeral')
  const isEphemeral = ({ path }: Operation): boolean =>
    (changes.get(path)?.ephemeralOwner ?? noSession) !== noSession
  const isIn: Record<WriteClass, boolean> = {
    evicting: false,
    backlog: false,
    ordinary: true,
    small: offer === 'declined' || operations.every((one) => lengthOf(one) <= maxSmallValueBytes),
    // A create with its ancestors is a transaction too, if it comes over the wire.
    single: !createsData || creates.length === operations.length,
    overwriting: creates.length === 0,
    expiring: creates.some(({ mode }) => typeof mode === 'object'),
    owned: createsEphemeral || (creates.length === 0 && operations.some(isEphemeral)),
    ephemeral: createsEphemeral && !createsData,
  }
  return (Object.keys(isIn) as WriteClass[]).filter((name) => isIn[name])
}

/**
 * Returns true if a transaction begins with two checks of one znode, the first without a version. Any server accepts these
 * operations, and one that does not know the mark ranks the transaction by the rest.
 */
function isBacklog([first, second]: readonly Operation[]): boolean {
  if (first?.type !== 'check' || second?.type !== 'check') return false
  return first.path === second.path && first.version === anyVersion
}

type Offer = 'none' | 'accepted' | 'declined'

/**
 * Judges a transaction's offer to evict. The offer is a set, and then a check of the same znode without a version. If
 * another set of that znode follows, the first has the evictable bytes in decimal. Any server accepts these operations.
 */
function offerOf([first, second, third]: readonly Operation[], treeBytes: number): Offer {
  if (first?.type !== 'set' || second?.type !== 'check') return 'none'
  if (second.path !== first.path || second.version !== anyVersion) return 'none'
  if (third?.type !== 'set' || third.path !== first.path) return 'accepted'
  const evictableBytes = Number(String.fromCodePoint(...(first.data?.subarray(0, 16) ?? [])))
  return evictableBytes < minEvictablePart * treeBytes ? 'declined' : 'accepted'
}

function lengthOf(operation: Operation): number {
  return 'data' in operation ? (operation.data?.length ?? 0) : 0
}
