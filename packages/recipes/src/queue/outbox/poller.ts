/**
 * Decides when a process looks for committed rows. Nothing tells it of a commit: LISTEN does not work behind a pooler, and
 * NOTIFY would make the application's commits wait for each other.
 *
 * After an add, the process polls, and pauses for a quarter of the time since. The sweeper polls each second.
 */
import type { Abortable } from '../../support/abort-signals.ts'
import { Deadline } from '../../support/calls/deadline.ts'
import { localMsOf, withRealTimers, type Clock } from '../../support/clock.ts'
import { Wakeup } from '../../support/wakeup.ts'
import type { QueueHost } from '../queue-state.ts'
import type { Mover } from './mover.ts'
import { Obstacles, patienceMs } from './obstacles.ts'
import type { OutboxLayout } from './outbox-layout.ts'
import type { OutboxStore } from './outbox-store.ts'
import { SweeperElection } from './sweeper-election.ts'
import { upkeepTasks } from './upkeep.ts'

const pause = { fromMs: 8, upToMs: 1_000 }
/** For this long after its last add, or its resignation, a process does not rely on the sweeper. */
const ownPollsMs = 30_000
const upkeepMs = 30_000
/** The limit of each request of a poll, and that of the whole last poll in `close()`. */
const limits = { requestMs: 10_000, lastPollMs: 1_000 }
const names = {
  table: 'outbox',
  election: 'outbox sweeper',
  of: (queue: string) => `outbox of queue ${queue}`,
}

export class Poller {
  readonly obstacles: Obstacles
  /** False until this process has first looked for the outbox's znode. */
  hasLooked = false
  readonly #host: QueueHost
  readonly #timers: Clock
  readonly #appPath: string
  readonly #store: OutboxStore
  readonly #mover: Mover
  readonly #election: SweeperElection
  readonly #wakeup: Wakeup
  /** All of these are local times. */
  #addedMs = -Infinity
  #resignedMs = -Infinity
  #upkeepDueMs = -Infinity
  /** Until when each queue is left alone that has refused its rows. */
  readonly #refusingUntilMs = new Map<string, number>()

  constructor(host: QueueHost, layout: OutboxLayout, store: OutboxStore, mover: Mover) {
    const { sessions, onError } = host
    this.#host = host
    this.#timers = withRealTimers(sessions.clock)
    this.#appPath = layout.appPath
    this.#store = store
    this.#mover = mover
    this.obstacles = new Obstacles(this.#timers, onError)
    this.#wakeup = new Wakeup(this.#timers)
    this.#election = new SweeperElection(sessions, layout, {
      onChange: () => {
        this.hasLooked = true
        store.note(this.#election.state)
        this.#wakeup.wake()
      },
      onTrouble: (error) => {
        this.hasLooked = true
        // An app that has never used `tx` may lack the permission, and loses nothing.
        if (store.isUsed) this.obstacles.note(names.election, error)
      },
    })
    sessions.inBackground(names.election, () => this.#election.run())
    sessions.inBackground(names.table, (flushed) => this.#run(flushed))
  }

  onAdded(): void {
    this.#addedMs = localMsOf(this.#timers)
    this.#wakeup.wake()
  }

  get #sinceAddMs(): number {
    return localMsOf(this.#timers) - this.#addedMs
  }

  get #shouldPoll(): boolean {
    const latestMs = Math.max(this.#addedMs, this.#resignedMs)
    return this.#election.isSweeper || localMsOf(this.#timers) <= latestMs + ownPollsMs
  }

  async #run(flushed: AbortSignal): Promise<void> {
    const { closing } = this.#host.sessions
    closing.onAbort(this.#wakeup.wake)
    while (!closing.aborted) {
      if (!this.#shouldPoll) {
        await this.#idle()
        continue
      }
      await this.#timers.sleep(pause.fromMs)
      const result = await this.#poll(closing)
      if (result !== 'failed') await this.#maybeKeepUp(closing)
      // Adds must not hurry the attempts on a database that fails.
      if (result === 'failed') await this.#timers.sleep(pause.upToMs, closing.signal).catch(ignore)
      if (result !== 'idle') continue
      const pauseMs = Math.min(this.#sinceAddMs / 4, pause.upToMs) - pause.fromMs
      if (pauseMs > 0) await this.#wakeup.wait(this.#timers.now() + pauseMs)
    }
    if (this.#sinceAddMs <= ownPollsMs) await this.#pollLast(flushed)
  }

  /** Waits until this process adds a job or becomes the sweeper. Meanwhile the obstacles are the sweeper's to report. */
  #idle(): Promise<void> {
    this.obstacles.keepOnly(new Set([names.election]))
    return this.#wakeup.wait(Infinity)
  }

  /** Spares the jobs of a process that commits and closes the wait for another sweeper. */
  #pollLast(flushed: AbortSignal): Promise<void> {
    const deadline = new Deadline({ timeoutMs: limits.lastPollMs }, this.#timers, 'close', flushed)
    return deadline.during(async (over) => {
      while (!over.aborted && (await this.#poll(over)) === 'moved');
    })
  }

  /** Makes one move for each queue that has rows. Never rejects. */
  async #poll(over: Abortable): Promise<'idle' | 'moved' | 'failed'> {
    try {
      const { origin, queues } = await this.#limited(over, (signal) => this.#store.survey(signal))
      if (this.#election.isSweeper && origin !== this.#election.state?.origin)
        await this.#limited(over, (signal) => this.#store.publish(origin, signal))
      const lasting = [names.election, ...upkeepTasks.keys()]
      this.obstacles.keepOnly(new Set([...lasting, ...queues.map(names.of)]))
      const nowMs = localMsOf(this.#timers)
      for (const [queue, untilMs] of this.#refusingUntilMs)
        if (untilMs <= nowMs) this.#refusingUntilMs.delete(queue)
      const due = queues.filter((queue) => !this.#refusingUntilMs.has(queue))
      const byRecord = Map.groupBy(due, (queue) => this.#mover.recordOf(queue))
      const moves = byRecord.values().map((some) => this.#moveEach(some, over))
      return (await Promise.all(moves)).includes(true) ? 'moved' : 'idle'
    } catch (error) {
      this.#onFailure(names.table, error, over)
      return 'failed'
    }
  }

  /** Returns true if rows have moved. */
  async #moveEach(queues: string[], over: Abortable): Promise<boolean> {
    let hasMoved = false
    for (const queue of queues) {
      let isRefusing = true
      try {
        const result = await this.#limited(over, (signal) => this.#mover.move(queue, signal))
        this.obstacles.note(names.of(queue), result.obstacle)
        hasMoved ||= result.hasMoved
        isRefusing = !result.hasMoved && result.obstacle !== undefined
      } catch (error) {
        this.#onFailure(names.of(queue), error, over)
      }
      if (isRefusing) this.#refusingUntilMs.set(queue, localMsOf(this.#timers) + pause.upToMs / 2)
    }
    return hasMoved
  }

  async #maybeKeepUp(over: Abortable): Promise<void> {
    if (localMsOf(this.#timers) < this.#upkeepDueMs) return
    let hasNewFailure = false
    for (const [name, task] of upkeepTasks) {
      const running = this.#limited(over, (signal) => task(this.#store, this.#appPath, signal))
      const failure = await running.then(ignore, (error: unknown) => error)
      if (over.aborted) return
      this.obstacles.note(name, failure)
      hasNewFailure ||= failure !== undefined && !this.obstacles.isReported(name)
    }
    this.#upkeepDueMs = localMsOf(this.#timers) + (hasNewFailure ? patienceMs : upkeepMs)
  }

  /** A sweeper resigns only after the report, so that each process in turn tells what it lacks. */
  #onFailure(name: string, error: unknown, over: Abortable): void {
    if (over.aborted) return
    this.obstacles.note(name, error)
    if (!this.#election.isSweeper || !this.obstacles.isReported(name)) return
    this.#resignedMs = localMsOf(this.#timers)
    this.#election.resign()
  }

  #limited<T>(over: Abortable, request: (signal: AbortSignal) => Promise<T>): Promise<T> {
    return this.#store.limited(limits.requestMs, over, request)
  }
}

function ignore(): void {}
