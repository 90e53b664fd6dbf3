/**
 * Collects what all replicas tell of their calls, and checks it: the counter is exact, tokens rise, and no scheduled time
 * runs twice. While a quorum lives, no call of a staying replica fails, and no scheduled time is skipped.
 */
import assert from 'node:assert/strict'
import type { Notice } from './replica-process.ts'

export const jobEveryMs = 1_000

/** A time without a quorum, in ms since 1970. */
interface Outage {
  readonly fromMs: number
  upToMs: number
}

export class Ledger {
  /** The ensembles in which a replica has become ready. */
  readonly ensembleIds = new Set<number>()
  /** Programs reset it to measure one step. */
  longestWriteMs = 0
  readonly #counts: number[] = []
  readonly #locks: { token: bigint; atMs: number }[] = []
  readonly #runs: { token: bigint; plannedMs: number }[] = []
  readonly #failures: string[] = []
  readonly #outages: Outage[] = []
  #addCount = 0

  get lastPlannedMs(): number {
    return this.#runs.at(-1)?.plannedMs ?? 0
  }

  note(by: number, notice: Notice): void {
    if (notice.type === 'adding') this.#addCount += 1
    else if (notice.type === 'added') this.#counts.push(notice.count)
    else if (notice.type === 'locked') this.#locks.push(notice)
    else if (notice.type === 'ran') this.#runs.push(notice)
    else if (notice.type === 'failed') this.#failures.push(`replica ${by}, ${notice.why}`)
    else if (notice.type === 'close-failed' && this.#outages.at(-1)?.upToMs !== Infinity) {
      this.#failures.push(`replica ${by}, app.close(): ${notice.why}`)
    } else if (notice.type === 'wrote') {
      this.longestWriteMs = Math.max(this.longestWriteMs, notice.tookMs)
    } else if (notice.type === 'ready' && notice.ensembleId !== undefined) {
      this.ensembleIds.add(notice.ensembleId)
    }
  }

  /** Runs steps that destroy the quorum and restore it. Meanwhile scheduled times may be skipped, and `app.close()` may fail. */
  async duringOutage(steps: () => Promise<void>): Promise<void> {
    const outage = { fromMs: Date.now() - jobEveryMs, upToMs: Infinity }
    this.#outages.push(outage)
    await steps()
    outage.upToMs = Date.now()
  }

  /** Throws if a call has failed, or a process has ended by itself. */
  assertNoFailure(): void {
    const { length } = this.#failures
    assert(length === 0, `${length} failures: ${this.#failures.slice(0, 5).join('\n')}`)
  }

  /** Throws if anything does not hold. `count` is the counter after the last call. Returns a summary. */
  check(count: number): string {
    this.assertNoFailure()
    return [this.#checkCounter(count), this.#checkLocks(), this.#checkRuns()].join('; ')
  }

  #checkCounter(count: number): string {
    const { length } = this.#counts
    // An addition may have counted or not if its replica was stopped before the answer.
    const cutOffCount = this.#addCount - length
    const cutOff = cutOffCount === 0 ? '' : ` and ${cutOffCount} that a stop cut off`
    const summary = `the counter is ${count} after ${length} additions${cutOff}`
    assert(length > 0 && count >= length && count <= this.#addCount, summary)
    assert(new Set(this.#counts).size === length, `two additions have one result: ${summary}`)
    assert(Math.max(...this.#counts) <= count, `the counter went back: ${summary}`)
    return summary
  }

  #checkLocks(): string {
    const locks = [...this.#locks].sort((a, b) => a.atMs - b.atMs)
    assertRising('the lock', locks)
    return `${locks.length} rising tokens`
  }

  #checkRuns(): string {
    const runs = [...this.#runs].sort((a, b) => a.plannedMs - b.plannedMs)
    const times = new Set(runs.map(({ plannedMs }) => plannedMs))
    assert(times.size === runs.length, `${runs.length - times.size} scheduled times ran twice`)
    assertRising('the job', runs)
    const skipped: string[] = []
    for (let atMs = runs[0]!.plannedMs; atMs < runs.at(-1)!.plannedMs; atMs += jobEveryMs) {
      const isExcused = this.#outages.some(({ fromMs, upToMs }) => fromMs <= atMs && atMs <= upToMs)
      if (!times.has(atMs) && !isExcused) skipped.push(new Date(atMs).toISOString())
    }
    assert(skipped.length === 0, `scheduled times were skipped: ${skipped.join(', ')}`)
    return `${runs.length} scheduled times ran once`
  }
}

function assertRising(what: string, owners: readonly { token: bigint }[]): void {
  assert(owners.length > 0, `nobody has owned ${what}`)
  for (const [index, { token }] of owners.entries()) {
    const before = owners[index - 1]?.token ?? 0n
    assert(token > before, `${what} had the token ${token} after ${before}`)
  }
}
