/** What a file in `workloads/` provides: the work that members do with one recipe, and its invariant. */
import type { Random } from '@conclave/sim'
import type { Session } from 'conclave'
import type { Clock, Entropy } from 'conclave/recipes'
import type { Disaster, DisasterStep } from './disasters.ts'

/** One member of the group: a process with its own peer. */
export interface Member {
  /** The id of the member and of its peer. */
  readonly id: number
  /** The clock of the member's machine, which differs from the others. */
  readonly clock: Clock
  /** The randomness of this member's work. */
  readonly random: Random
  /** The same for the option `entropy` of recipes. Without it, a seed does not repeat its run. */
  readonly entropy: Entropy
  /** Aborts when the faults have ended. Begin nothing new then, finish the rest, and return. */
  readonly quiet: AbortSignal
  /** True while a fault blocks the event loop of its sessions. The workload itself continues. */
  readonly isBlocked: () => boolean
  /**
   * Blocks the event loop of its sessions, until the returned function is called. Returns `undefined` if a fault is in the
   * way. blocking-clock.ts does the same to the workload's timers.
   */
  readonly block: () => (() => void) | undefined
  /**
   * Opens a session on the member's peer, as soon as that runs. Some of the session's writes reject with
   * `RESULT_LOST`, applied or not.
   */
  connect(): Promise<Session>
}

/** A run, as its workload sees it. */
export interface Run {
  /** The clock of the peers. It has the true time, unless a disaster makes it jump. */
  readonly clock: Clock
  /** The true time since the run began, with fractions of a millisecond. */
  readonly elapsedMs: () => number
  /** For how long there has been no fault, in ms. */
  readonly calmMs: () => number
  /** Adds a line to the trace, which is printed if the run fails. */
  note(line: string): void
  /** Fails the run unless the condition holds. Call it wherever the invariant could break. */
  require(condition: boolean, invariant: string): void
}

/** The work of one run. */
export interface Workload {
  /** Works as one member until `quiet`. The run fails if this rejects, or does not return soon after it. */
  readonly work: (member: Member) => Promise<void>
  /** Checks the result after all members have returned. The run fails if this rejects. */
  readonly check?: (session: Session) => Promise<void>
  /** Learns of each step of a disaster, in the instant in which it happens. */
  readonly onDisaster?: (step: DisasterStep) => void
}

export interface Recipe {
  /** Begins one run: called once for each seed. */
  (run: Run): Workload
  /** The disasters that its invariant allows for. Default: none. */
  readonly disasters?: readonly Disaster[]
  /** Shortens the time with faults, each fault and the pauses between them by this factor. Default: 1. */
  readonly speedup?: number
}

/**
 * Runs `act` in a session of the member, and again in a new session after each failure, until `act`
 * returns. Closes each session.
 */
export async function eachSession(
  member: Member,
  act: (session: Session) => Promise<void>,
): Promise<void> {
  for (;;) {
    const session = await member.connect()
    try {
      await act(session)
      return
    } catch (error) {
      if (!isCoordinationError(error)) throw error
    } finally {
      session.close().catch(() => undefined)
    }
    await member.clock.sleep(member.random.integer(10, 500))
  }
}

/**
 * Works for up to `maxMs`. Sometimes it works until the signal aborts, for longer than a session outlives a partition:
 * only then can the next owner overlap with this one.
 */
export async function workAsOwner(
  member: Member,
  signal: AbortSignal,
  maxMs: number,
): Promise<void> {
  await member.clock.sleep(member.random.integer(1, maxMs))
  if (!member.random.chance(0.15)) return
  await member.clock.sleep(20_000, AbortSignal.any([signal, member.quiet])).catch(() => undefined)
}

function isCoordinationError(error: unknown): boolean {
  return error instanceof Error && error.name === 'CoordinationError'
}

/** Returns randomness for `join` and the classes of recipes, drawn from the seed of the run. */
export function entropyOf(random: Random): Entropy {
  const digits = (): string => random.integer(0, 0xffff_ffff).toString(16).padStart(8, '0')
  return {
    fraction: () => random.integer(0, 999_999) / 1_000_000,
    id: () => `${digits()}${digits()}${digits()}${digits()}`,
  }
}
