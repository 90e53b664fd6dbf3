/**
 * A pure reducer that folds the write-ahead log's records into one state: the peer's epochs, the recent configurations
 * (member lists), and the end of the last page (batch of txns). It is used to reject an invalid append, to summarize
 * earlier segments in the header of a new one, and to recover. page-index.ts tracks the pages themselves.
 *
 * Invariants: epochs never decrease, and a peer joins only an epoch that it has accepted (Z2). Each page names the
 * previous one (Z5). A truncation also removes the configurations after the truncation point (Z18).
 */
import {
  formatZxid,
  noPage,
  sameMembers,
  samePageEnd,
  type Configuration,
  type LogRecord,
  type PageEnd,
  type PeerId,
  type Zxid,
} from '@conclave/core/internal'

/**
 * A configuration, and the last page before it. A truncate to before that page removes the configuration.
 */
export interface PlacedConfiguration {
  readonly configuration: Configuration
  readonly after: Zxid
}

export interface LogState {
  /** The highest epoch that this peer has promised to a leader, `acceptedLeader`. */
  readonly acceptedEpoch: number
  readonly acceptedLeader: PeerId
  /** The epoch of the last leader that this peer has synchronized with. */
  readonly currentEpoch: number
  /** Configurations that the log records as committed, oldest first. At most `maxConfigurations`. */
  readonly configurations: readonly PlacedConfiguration[]
  /** The end of the last page. */
  readonly tail: PageEnd
  /** The position of the last snapshot received from a leader, if any. */
  readonly installed: PageEnd | null
  /** The name of the snapshot's directory; `null` if the log was created without one. */
  readonly snapshotDirectory: string | null
  /** If this log replaces a corrupt one: the reason, until a leader has refilled the log. */
  readonly damaged: string | null
}

/** A `snapshot-installed` record with the fields that a restart needs and a `LogRecord` does not have. */
export interface InstalledRecord {
  readonly type: 'snapshot-installed'
  readonly at: PageEnd
  /** The directory that holds the snapshot; absent if it is not kept in one. */
  readonly directory?: string | null
  /** In force at `at`; absent or `null` if the snapshot is from before founding. */
  readonly configuration?: Configuration | null
}

/** A record as it is appended: a `LogRecord`, or the richer form of `snapshot-installed`. */
export type AppendedRecord = Exclude<LogRecord, { type: 'snapshot-installed' }> | InstalledRecord

/** How many configurations are kept: the latest, and earlier ones that a truncation can revert to. */
const maxConfigurations = 4

export const emptyLogState: LogState = {
  acceptedEpoch: 0,
  acceptedLeader: 0,
  currentEpoch: 0,
  configurations: [],
  tail: noPage,
  installed: null,
  snapshotDirectory: null,
  damaged: null,
}

/** Returns why the record cannot follow those in `state`, or `null` if it can. */
export function refusalOf(state: LogState, record: AppendedRecord): string | null {
  switch (record.type) {
    case 'page': {
      const { page } = record
      const before = { last: page.previousLast, crc: page.previousCrc }
      if (samePageEnd(before, state.tail)) return null
      const named = `page ${formatZxid(page.first)} follows ${formatPageEnd(before)}`
      return `Z5: ${named}, but the log ends at ${formatPageEnd(state.tail)}`
    }
    case 'accepted-epoch':
      if (record.epoch >= state.acceptedEpoch) return null
      return `Z2: acceptedEpoch falls from ${state.acceptedEpoch} to ${record.epoch}`
    case 'current-epoch':
      if (record.epoch < state.currentEpoch) {
        return `Z2: currentEpoch falls from ${state.currentEpoch} to ${record.epoch}`
      }
      if (record.epoch <= state.acceptedEpoch) return null
      return `Z2: epoch ${record.epoch} is joined, but only ${state.acceptedEpoch} is accepted`
    case 'truncate':
      if (record.to.last <= state.tail.last) return null
      return `the log is truncated to ${formatPageEnd(record.to)}, but it ends before that`
    case 'configuration':
    case 'snapshot-installed':
    case 'damage-found':
    case 'damage-healed':
      return null
  }
}

/** Returns the state after the record, which `refusalOf` must have accepted. */
export function replay(state: LogState, record: AppendedRecord): LogState {
  switch (record.type) {
    case 'page':
      return withTail(state, endOf(record.page))
    case 'accepted-epoch':
      return { ...state, acceptedEpoch: record.epoch, acceptedLeader: record.leader }
    case 'current-epoch':
      return { ...state, currentEpoch: record.epoch }
    case 'configuration':
      return withConfiguration(state, record.configuration)
    case 'truncate': {
      const to = endOf(record.to)
      const configurations = state.configurations.filter(({ after }) => after <= to.last)
      return { ...state, tail: to, configurations }
    }
    case 'snapshot-installed': {
      const { directory, configuration } = record
      const at = endOf(record.at)
      const installed = { ...state, tail: at, installed: at }
      const moved = { ...installed, snapshotDirectory: directory ?? state.snapshotDirectory }
      // Configurations from pages that the snapshot replaces are no longer valid.
      if (configuration === undefined || configuration === null) return moved
      return withConfiguration({ ...moved, configurations: [] }, configuration)
    }
    case 'damage-found':
      return { ...state, damaged: record.reason }
    case 'damage-healed':
      return { ...state, damaged: null }
  }
}

/** No object spread here: this runs for every page, and a spread takes ten times as long. */
function withTail(state: LogState, tail: PageEnd): LogState {
  return {
    acceptedEpoch: state.acceptedEpoch,
    acceptedLeader: state.acceptedLeader,
    currentEpoch: state.currentEpoch,
    configurations: state.configurations,
    tail,
    installed: state.installed,
    snapshotDirectory: state.snapshotDirectory,
    damaged: state.damaged,
  }
}

function withConfiguration(state: LogState, configuration: Configuration): LogState {
  const last = state.configurations.at(-1)
  if (last !== undefined && isSame(last.configuration, configuration)) return state
  const added = [...state.configurations, { configuration, after: state.tail.last }]
  return { ...state, configurations: added.slice(-maxConfigurations) }
}

/** Copies only the position: the argument may be a whole page, which must not be retained. */
function endOf({ last, crc }: PageEnd): PageEnd {
  return { last, crc }
}

function isSame(a: Configuration, b: Configuration): boolean {
  return (
    a.ensembleId === b.ensembleId && a.version === b.version && sameMembers(a.members, b.members)
  )
}

/** Formats a page end for messages: `3:17 (crc 00c0ffee)`. */
export function formatPageEnd(end: PageEnd): string {
  return `${formatZxid(end.last)} (crc ${end.crc.toString(16).padStart(8, '0')})`
}
