/** What the replicas of one service have reported, and the checks of that. They share one monotonic clock. */
import assert from 'node:assert/strict'
import { inspect } from 'node:util'
import type { Notice, Ownership } from './replica/calls.ts'

type Entry = Notice & { readonly id: number }

export const seconds = (ms: number): string => `${(ms / 1_000).toFixed(2)} s`

export class History {
  #entries: Entry[] = []

  add(id: number, notice: Notice): void {
    this.#entries.push({ ...notice, id })
  }

  /** Drops the reports of a replica whose work is known to be lost. */
  forget(id: number): void {
    this.#entries = this.#entries.filter((one) => one.id !== id)
  }

  /** Returns the entries of one type, ordered by time. */
  of<Type extends Entry['type']>(type: Type, sinceMs = 0): (Entry & { type: Type })[] {
    return this.#entries
      .filter((one): one is Entry & { type: Type } => one.type === type && one.atMs >= sinceMs)
      .sort((a, b) => a.atMs - b.atMs)
  }

  /** Returns the longest time between two writes of the service, or two of its results. */
  longestPauseMs(sinceMs: number, type: 'count' | 'result' = 'count'): number {
    const times = [sinceMs, ...this.of(type, sinceMs).map(({ atMs }) => atMs)]
    return Math.max(...times.slice(1).map((atMs, index) => atMs - times[index]!))
  }

  /** Throws if one of these replicas got an answer to a write that it called at or after that time. */
  assertNoWrite(ids: readonly number[], sinceMs: number): void {
    const writes = this.of('count').filter(
      ({ id, calledMs }) => ids.includes(id) && calledMs >= sinceMs,
    )
    assert.deepEqual(writes, [], 'a write was answered without the shared storage')
  }

  /** Throws if an owner has acted after its successor, or if a successor's token is not higher. Returns the number of owners. */
  assertOneOwner(type: Ownership): number {
    const acts = this.of(type)
    assert(acts.length > 0, `nobody has had the ${type}`)
    for (const [index, act] of acts.slice(1).entries()) {
      const before = acts[index]!
      const isInOrder = act.id === before.id ? act.token >= before.token : act.token > before.token
      assert(isInOrder, `two owners, or a token that does not rise: ${inspect([before, act])}`)
    }
    return new Set(acts.map(({ token }) => token)).size
  }

  /** Throws unless one owner has had it since that time. */
  assertKept(type: Ownership, sinceMs: number): void {
    const [before, since] = [
      this.of(type).findLast(({ atMs }) => atMs < sinceMs),
      this.of(type, sinceMs),
    ]
    assert.deepEqual(
      new Set(since.map(({ token }) => token)),
      new Set([before?.token]),
      `the ${type} has moved`,
    )
  }

  /** Throws if a run has started twice, or if a result was later missing or different. Returns a summary. */
  assertOnce(): string {
    const [runs, results] = [
      new Map<string, Entry>(),
      new Map<string, Entry & { type: 'result' }>(),
    ]
    for (const run of this.of('run')) {
      const name = `${run.kind} ${run.key}`
      assert(!runs.has(name), `a run has started twice: ${inspect([runs.get(name), run])}`)
      runs.set(name, run)
    }
    for (const result of this.of('result')) {
      const name = `${result.kind} ${result.key}`
      const first = results.get(name) ?? result
      assert(result.value === first.value, `a result is lost: ${inspect([first, result])}`)
      // An interrupted run has no result.
      if (result.value !== undefined) results.set(name, first)
    }
    assert(runs.size > 0 && results.size > 0, 'nothing has run')
    return `none of ${results.size} results is lost, and none of ${runs.size} runs has started twice`
  }

  /** Throws if the counter has lost an acknowledged write, except one of the given time. */
  assertNoLoss([fromMs, toMs]: readonly [number, number] = [0, 0]): void {
    const kept = this.of('count').filter(({ atMs }) => atMs < fromMs || atMs >= toMs)
    // A frozen replica reports late, so only a write that was called after a report must be above it.
    const byCount = kept.toSorted((a, b) => a.count - b.count)
    let lastCalled = byCount[0]!
    for (const [index, write] of byCount.slice(1).entries()) {
      assert(write.count > byCount[index]!.count, `the counter was ${write.count} twice`)
      assert(
        lastCalled.calledMs < write.atMs,
        `the counter went from ${write.count} to ${lastCalled.count}`,
      )
      if (write.calledMs > lastCalled.calledMs) lastCalled = write
    }
  }
}
