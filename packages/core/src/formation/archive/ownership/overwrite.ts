/**
 * Notices that a database has lost the head under its owner: the table was dropped or emptied, or a dump of another service was
 * restored over it. Decides when the owner may replace the head of that dump. tenure.ts writes it.
 *
 * Invariant U16: only a leader that was serving replaces another service's head, and only if that is inherited, and has missed a renewal.
 */
import type { Random } from '../../../random.ts'
import type { ArchiveOptions, Head } from '../../../step/archive.ts'
import type { ZabState } from '../../../zab/state.ts'
import type { HeadAccess } from '../head/head-access.ts'
import type { Lease } from './lease.ts'
import { emptiedTableWarning, foreignDumpWarning } from '../support/notices.ts'
import type { TenureState } from './tenure-states.ts'
import { overdueMs } from '../support/timing.ts'

interface OverwriteParts {
  readonly state: ZabState
  readonly options: ArchiveOptions
  readonly random: Random
  readonly access: HeadAccess
  readonly lease: Lease | null
}

interface Dump {
  readonly head: Head
  /** Since when this leader has seen this version of the head, without a failure. */
  version: string
  sinceMs: number
  /** Where the dump's objects go. Set when the first write is sent. */
  keptAs?: string
}

export class Overwrite {
  readonly #parts: OverwriteParts
  /** True from an acknowledged renewal until the head is missing, or somebody else's. */
  #isOwner = false
  #dump: Dump | null = null

  constructor(parts: OverwriteParts) {
    this.#parts = parts
  }

  /** Returns true if this head, should it be another service's, has come by a restore. But a restart also makes a head inherited, even one that has long displaced this ensemble. */
  isDump({ service, counter }: Head, isDisplaced: boolean): boolean {
    const { access, lease } = this.#parts
    const known = this.#dump?.head
    if (!access.reading?.head || access.reading.inherited === undefined) return false
    if (known !== undefined) return known.service === service && known.counter === counter
    // Without a lease, this ensemble may have a successor, whose head the dump has replaced.
    return this.#isOwner && !isDisplaced && lease?.isHeld !== false
  }

  /** Call this for each step, before acting in `to`. */
  onTransition(to: TenureState): void {
    const { state, options, access } = this.#parts
    const { reading } = access
    if (reading === undefined) {
      // A living owner of that head could not have renewed it either.
      if (this.#dump !== null) this.#dump.sinceMs = state.nowMs
      return
    }
    if (reading.head === null && this.#isOwner && options.isDatabase)
      state.output.add(emptiedTableWarning(options.label))
    const keptAs = this.#dump?.keptAs
    const isOwn = ['opening', 'owning', 'closing', 'closed'].includes(to)
    if (isOwn && keptAs !== undefined) state.output.add(foreignDumpWarning(options.label, keptAs))
    this.#isOwner = to === 'owning' || (this.#isOwner && (isOwn || to === 'taking-back'))
    if (to !== 'overwritten' || reading.head === null) this.#dump = null
    else if (this.#dump?.version !== reading.version)
      this.#dump = { ...this.#dump, ...reading, sinceMs: state.nowMs }
  }

  /** Returns the prefix for the dump's objects, once a living owner would have renewed its head. */
  keptAs(): string | undefined {
    const { state, random } = this.#parts
    const dump = this.#dump
    if (dump === null || state.nowMs < dump.sinceMs + overdueMs) return undefined
    return (dump.keptAs ??= `restored-${random.identifier().toString(36)}`)
  }
}
