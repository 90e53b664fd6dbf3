/** The code under test in a simulation: the real core (a peer's state machine), or a copy with a planted bug. */
import {
  PeerCore,
  Replica,
  ReplicaBuilder,
  type Effect,
  type Event,
  type InvariantError,
  type PageCodec,
  type PeerCoreOptions,
  type PeerId,
  type RecoveredState,
  type SnapshotRecord,
  type SnapshotSummary,
} from '@conclave/core/internal'
import { Violation } from './violation.ts'

/** Takes the records of a snapshot, then checks all of them together. */
export interface ReplicaSink {
  add(records: readonly SnapshotRecord[]): void
  /** Throws if the records do not have the digest and counts of `summary`. */
  finish(summary: SnapshotSummary): Replica
}

/** The part of `PeerCore` that a simulation uses. */
export type SimulatedCore = Pick<
  PeerCore,
  'step' | 'inspect' | 'replica' | 'reads' | 'recent' | 'sessionDeadlineMs'
>

/** Creates peers and their state. */
export interface Machine {
  readonly codec: PageCodec
  /** A planted bug of the driver: it treats a failed disk effect as done. */
  readonly ignoresStorageFailures?: boolean
  createCore(options: PeerCoreOptions, recovered: RecoveredState): SimulatedCore
  createReplicaSink(): ReplicaSink
  /** The state before the first txn. */
  emptyReplica(): Replica
}

/** Returns the machine with the unchanged core. */
export function realMachine(codec: PageCodec): Machine {
  return {
    codec,
    createCore: (options, recovered) => new PeerCore(options, recovered),
    createReplicaSink: () => new ReplicaBuilder(),
    emptyReplica: () => Replica.empty(),
  }
}

/**
 * Runs one step of the core. Errors become violations of the invariant that their message names.
 */
export function stepCore(
  core: SimulatedCore,
  events: readonly Event[],
  peer: PeerId,
): readonly Effect[] {
  try {
    return core.step(events)
  } catch (error) {
    if (error instanceof Violation) throw error
    const broken = error as InvariantError
    const name = /^([A-Z]\d+): /.exec(broken.message)?.[1] ?? 'ASSERT'
    throw new Violation(name, `peer ${peer} throws ${String(error)}`, error)
  }
}
