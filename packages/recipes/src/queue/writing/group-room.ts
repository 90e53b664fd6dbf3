/**
 * The room of each group in one draft. A group can have a cap. And a full queue keeps a *reserve* for small groups, so that the
 * flood of one does not refuse the jobs of all.
 */
import { hasBackpressure, type Settings } from '../format/settings.ts'
import { noGroup, type GroupView } from '../reading/group-directory.ts'
import type { TailPass } from './tail-pass.ts'

/** As parts of `maxBytes`: the reserve, and the size below which a group may use it. */
const reserve = { part: 1 / 8, smallPart: 1 / 64 }

export class GroupRoom {
  readonly #view: GroupView
  readonly #limits: Settings
  #inTail: ReadonlyMap<string, number> | undefined
  /** What the draft has added to each group. */
  readonly #added = new Map<string, number>()
  /** What the stored jobs take of the reserve. */
  #usedBytes: number | undefined

  constructor(view: GroupView, limits: Settings) {
    this.#view = view
    this.#limits = limits
  }

  bytesOf(group: string): number {
    const storedBytes = (this.#view.groups.get(group)?.bytes ?? 0) + (this.#inTail?.get(group) ?? 0)
    return storedBytes + (this.#added.get(group) ?? 0)
  }

  capOf(group: string): number {
    const limits = this.#view.rules.byGroup.get(group)?.limits ?? this.#limits.perGroup
    return limits === false ? Infinity : (limits.maxBytes ?? Infinity)
  }

  /** Reads what these groups have in the tail, as far as that can refuse a job. */
  async addTail(tail: TailPass, groups: ReadonlySet<string>): Promise<void> {
    const { maxBytes } = this.#limits
    const capped = [...groups].filter((group) => this.capOf(group) !== Infinity)
    const caps = capped.map((group) => this.capOf(group))
    const upToBytes = Math.max(2 * reserve.smallPart * maxBytes, ...caps)
    this.#inTail = await tail.measure(
      hasBackpressure(this.#limits) ? [...groups] : capped,
      upToBytes,
    )
  }

  /** `queueBytes` is what the queue would hold with this job. Children and steps can take it far beyond its limit. */
  hasReserveFor(group: string, bytes: number, queueBytes: number): boolean {
    const { maxBytes } = this.#limits
    const [reserveBytes, smallBytes] = [reserve.part * maxBytes, reserve.smallPart * maxBytes]
    if (this.bytesOf(group) >= smallBytes) return false
    if (queueBytes <= maxBytes + reserveBytes) return true
    // A group that outgrows the small ones with this job must still count, or each would free the reserve for the next.
    const countedBytes = 2 * smallBytes
    if (this.bytesOf(group) + bytes >= countedBytes) return false
    this.#usedBytes ??= this.#view.groups
      .values()
      .reduce((sum, one) => sum + (one.bytes < countedBytes ? one.bytes : 0), 0)
    const addedBytes = this.#added.values().reduce((sum, one) => sum + one, bytes)
    return this.#usedBytes + addedBytes <= reserveBytes
  }

  onAdded(group = noGroup, bytes = 0): void {
    this.#added.set(group, (this.#added.get(group) ?? 0) + bytes)
  }
}
