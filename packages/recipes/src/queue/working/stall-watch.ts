/**
 * Notices jobs that hold up others, and make no progress. They may hang, or await a job that waits for them. The worker's slots,
 * each group and each key are judged by their own jobs, so that the work of others hides nothing.
 */
import { CoordinationError } from '@conclave/core'
import { asNotice } from '../../support/application-callbacks.ts'
import { stuckMs, type Problem } from '../../support/problem.ts'
import { idOf } from '../format/job-batch.ts'
import type { QueueState } from '../queue-state.ts'
import type { Claim, Claims } from './claims.ts'
import type { JobIndex } from './job-index.ts'

/** How often groups and keys are looked at. */
const lookEveryMs = stuckMs / 6

/** What others wait for. `progress` changes whenever its jobs get on. */
interface Blockage {
  readonly subject: string
  readonly claim: Claim
  progress: number
  sinceMs: number
}

export class StallWatch {
  readonly #state: QueueState
  readonly #claims: Claims
  #slots: Blockage | undefined
  #others = new Map<string, Blockage>()
  /** The local time of the next look at groups and keys. */
  #lookMs = Infinity
  #stuck: { readonly blockage: Blockage; readonly problem: Problem } | undefined

  constructor(state: QueueState, claims: Claims) {
    this.#state = state
    this.#claims = claims
  }

  get problem(): Problem | undefined {
    return this.#stuck?.blockage.claim.end === undefined ? this.#stuck?.problem : undefined
  }

  /** `isSaturated` if jobs wait for a slot. Returns the local time at which to call this again. */
  step(isSaturated: boolean, index: JobIndex | undefined, localMs: number): number {
    const { held, eventCount } = this.#claims
    // Under `maxRunning`, the end of another worker's job shows in `usage`.
    const progress = eventCount + this.#state.usage.version
    if (!isSaturated) this.#slots = undefined
    else if (this.#slots?.progress !== progress) {
      const [claim] = held as Iterable<Claim> as [Claim]
      this.#slots = { subject: 'a slot', claim, progress, sinceMs: localMs }
    }
    if (held.size > 0) this.#lookMs = Math.min(this.#lookMs, localMs + lookEveryMs)
    else {
      if (this.#others.size > 0) this.#others.clear()
      this.#lookMs = Infinity
    }
    if (localMs >= this.#lookMs) {
      this.#others = this.#blockagesIn(index, localMs)
      this.#lookMs = localMs + lookEveryMs
    }
    const isStuck = (one: Blockage | undefined): boolean =>
      localMs >= (one?.sinceMs ?? Infinity) + stuckMs
    this.#note(isStuck(this.#slots) ? this.#slots : this.#others.values().find(isStuck))
    const slotsMs = (this.#slots?.sinceMs ?? Infinity) + stuckMs
    return Math.min(this.#lookMs, slotsMs > localMs ? slotsMs : Infinity)
  }

  #blockagesIn(index: JobIndex | undefined, localMs: number): Map<string, Blockage> {
    const found = new Map<string, Blockage>()
    if (index === undefined || this.#state.settings.value.isPaused) return found
    const note = (name: string, subject: string, claim: Claim, progress: number): void => {
      found.getOrInsert(name, { subject, claim, progress, sinceMs: localMs }).progress +=
        claim.eventCount
    }
    for (const claim of this.#claims.held) {
      const { group, key } = claim.job
      const turn = group === undefined ? undefined : index.groups.turnIfSaturated(group)
      if (turn !== undefined) note(`group ${group}`, `the limit of group ${group}`, claim, turn)
      if (key !== undefined && index.holdsBackKey(claim)) note(`key ${key}`, 'a key', claim, 0)
    }
    for (const [name, { claim, progress }] of found) {
      const known = this.#others.get(name)
      if (known?.claim === claim && known.progress === progress) found.set(name, known)
    }
    return found
  }

  /** Jobs that are only long stall a busy worker again and again. `health()` shows each stall. */
  #note(blockage: Blockage | undefined): void {
    if (blockage === this.#stuck?.blockage) return
    this.#stuck = undefined
    if (blockage === undefined) return
    const { what } = this.#state
    const message = `${what} is stuck: jobs wait for ${blockage.subject}, and none of those that hold it in this process has ended or reported progress for ${stuckMs} ms, such as job ${idOf(blockage.claim)}; give the worker maxRunMs if they may hang or take that long, and let a job wait for another with job.run(), and not with run() of the queue`
    const error = asNotice(new CoordinationError('TIMEOUT', message))
    this.#stuck = { blockage, problem: { type: 'stuck', error } }
    this.#state.notify('stuck', error)
  }
}
