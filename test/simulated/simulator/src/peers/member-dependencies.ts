/** The dependencies of a simulated peer (`Member`), and the listener for its events. */
import type { Effect, Event, LogRecord, PeerCoreOptions, PeerId } from '@conclave/core/internal'
import type { Microseconds, Scheduler } from '@conclave/sim'
import type { Mark } from '../kernel/marks.ts'
import type { DiskProfile } from '../disk/disk.ts'
import type { Machine } from '../kernel/machine.ts'
import type { Member } from './member.ts'
import type { ClockProfile } from './member-clock.ts'
import type { Network } from '../network/network.ts'
import type { Oracle } from '../oracle/oracle.ts'
import type { ChunkRegistry } from '../disk/stored-snapshot.ts'
import type { Trace } from '../kernel/trace.ts'

/** The speed of a peer's loop, drawn for each run. */
export interface StepProfile {
  /** The longest time between two steps. */
  readonly tickUs: Microseconds
  /** Mean time that events wait for the next step. */
  readonly batchUs: Microseconds
}

/** Receives the events of a member. */
export interface MemberListener {
  /** Called for an effect that concerns applications or the whole peer. */
  onEffect(member: Member, effect: Effect): void
  /** Called after a step, when its effects have been performed. */
  onStepped(member: Member, events: readonly Event[]): void
  onStopped(member: Member, how: 'crash' | 'close'): void
  /** Called when an established leader has brought this peer up to date. */
  onHealed(peer: PeerId): void
  onStarted(member: Member): void
  /** Called when the peer has stopped after a disk error. */
  onFailed(member: Member): void
  /** Counts a rare situation for the run's coverage report. */
  reached(mark: Mark): void
}

export interface MemberDependencies {
  readonly seed: number
  readonly options: Omit<PeerCoreOptions, 'seed'>
  /** The code under test: the real core, or a copy with a planted bug. */
  readonly machine: Machine
  readonly scheduler: Scheduler
  readonly network: () => Network
  readonly oracle: () => Oracle
  readonly trace: Trace
  /** Maps the placeholder bytes in messages to the snapshot chunks that they stand for. */
  readonly chunks: ChunkRegistry
  readonly disk: DiskProfile
  /** The log that the peer begins with. Empty unless the ensemble was restored from a backup. */
  readonly backup: readonly LogRecord[]
  readonly step: StepProfile
  readonly clock: ClockProfile
  readonly listener: MemberListener
}
