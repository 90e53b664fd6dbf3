/**
 * A segment: one append-only file of the log, with a running number. Its first record restates the state
 * after all earlier segments, so that whole segments can be deleted.
 */
import type { EnsembleId, PeerId } from '@conclave/core/internal'
import { readConfiguration, type Tuple } from '@conclave/runtime'
import { configurationTuple, packTuple, unpackTuple } from '../codec/tuple.ts'
import { emptyLogState, type LogState } from './log-state.ts'

/** Format version of segments and everything in them except pages, which have a version of their own. */
export const logFormatVersion = 1

export interface SegmentHeader {
  readonly formatVersion: number
  readonly peerId: PeerId
  /**
   * The ensemble of the configuration in force; 0 before founding. Only for people who inspect a
   * directory.
   */
  readonly ensembleId: EnsembleId
  readonly state: LogState
}

/** The number of the first segment of a log. Later ones count up. */
export const firstSegment = 1

/** Returns the file name of a segment. The names sort like the numbers. */
export function segmentName(segment: number): string {
  return `${String(segment).padStart(10, '0')}.log`
}

/** Returns the number in a segment's name, or `null` for any other name. */
export function segmentOf(name: string): number | null {
  return /^\d{10}\.log$/.test(name) ? Number(name.slice(0, 10)) : null
}

/** Returns a header for the state, in the current format. */
export function headerOf(state: LogState, peerId: PeerId): SegmentHeader {
  const ensembleId = state.configurations.at(-1)?.configuration.ensembleId ?? 0
  return { formatVersion: logFormatVersion, peerId, ensembleId, state }
}

export function packHeader(header: SegmentHeader): Uint8Array {
  const { state } = header
  return packTuple([
    header.formatVersion,
    header.peerId,
    header.ensembleId,
    state.acceptedEpoch,
    state.acceptedLeader,
    state.currentEpoch,
    state.configurations.map(({ configuration, after }) => [
      configurationTuple(configuration),
      after,
    ]),
    state.tail.last,
    state.tail.crc,
    state.installed === null ? null : [state.installed.last, state.installed.crc],
    state.snapshotDirectory,
    state.damaged,
  ])
}

/** Reads the header in a body. If its format version is unknown, the state is left empty. */
export function readHeader(body: Uint8Array): SegmentHeader {
  const tuple = unpackTuple('the header of a segment', body)
  const formatVersion = tuple.count('formatVersion')
  const peerId = tuple.count('peerId')
  const ensembleId = tuple.count('ensembleId')
  const isKnown = formatVersion === logFormatVersion
  return { formatVersion, peerId, ensembleId, state: isKnown ? readState(tuple) : emptyLogState }
}

function readState(tuple: Tuple): LogState {
  return tuple.endWith({
    acceptedEpoch: tuple.count('acceptedEpoch'),
    acceptedLeader: tuple.count('acceptedLeader'),
    currentEpoch: tuple.count('currentEpoch'),
    configurations: tuple.each('configurations', (list) => {
      const entry = list.tuple('an entry')
      const configuration = readConfiguration(entry.tuple('configuration'))
      return entry.endWith({ configuration, after: entry.zxid('after') })
    }),
    tail: tuple.pageEnd('tail'),
    installed: readInstalled(tuple.tupleOrNull('installed')),
    snapshotDirectory: tuple.stringOrNull('snapshotDirectory'),
    damaged: tuple.stringOrNull('damaged'),
  })
}

function readInstalled(tuple: Tuple | null): LogState['installed'] {
  return tuple === null ? null : tuple.endWith(tuple.pageEnd('end'))
}
