/**
 * From 1 to 10 processes flood one key of a limiter with `exact: false`, and restart. It checks the bounds of
 * docs/recipes/limiters.md:
 *
 * - Always: no process is allowed more than the limit in a window.
 * - Under steady overload with an exchange that works, a window has at most 1.25 times the limit, and at least half of it.
 * - While faults delay the exchange for up to 2 s, each process can add one share or one take to the limit.
 */
import { join, type App } from 'conclave/recipes'
import { entropyOf, type Member, type Recipe, type Run } from '../recipe.ts'

const perMs = 10_000
/** The bounds are promised while no process is out of touch for longer, which covers an election. */
const delayMs = 2_000
/** The flood lasts this long after the faults: time to recover, to outlast a burst, and for a window to be judged. */
const calmMs = 25_000

interface Allowed {
  readonly process: number
  readonly atMs: number
}

export const recipe: Recipe = (run) => {
  let flood: Flood | undefined
  return {
    work: async (member) => {
      const { random, id } = member
      const own = (flood ??= new Flood(run, random.integer(1, 10), random.pick([5, 20, 60, 400])))
      const count = Math.ceil((own.processCount - id + 1) / 3)
      await Promise.all(Array.from({ length: count }, () => own.serve(member)))
    },
    check: () => Promise.resolve(flood?.check()),
  }
}

class Flood {
  readonly processCount: number
  readonly #run: Run
  readonly #limit: number
  readonly #allowed: Allowed[] = []
  /** The times at which some process was out of touch. */
  readonly #troubles: { readonly fromMs: number; upToMs: number }[] = []
  #startedCount = 0
  #endMs = Infinity

  constructor(run: Run, processCount: number, limit: number) {
    this.#run = run
    this.processCount = processCount
    this.#limit = limit
    run.note(`${processCount} processes, limit ${limit}`)
  }

  /** Runs one replica: a process, and after each restart another. */
  async serve(member: Member): Promise<void> {
    const { clock, random, quiet } = member
    const now = (): number => this.#run.clock.now()
    while (now() < this.#endMs) {
      const app = await join(() => member.connect(), '/app', {
        clock,
        entropy: entropyOf(random),
        onError: (error, work) => this.#run.require(work !== 'limiter l', String(error)),
      })
      const process = (this.#startedCount += 1)
      const limiter = app.limiter('l', { limit: this.#limit, perMs, exact: false })
      await limiter.ready({ timeoutMs: Infinity })
      const stopMs = now() + random.pick([5_000, 30_000, Infinity, Infinity])
      // Each process alone asks for 2 to 40 times the limit.
      const burst = Math.ceil((this.#limit * random.pick([2, 10, 40]) * 200) / perMs)
      // Its callers come back when they are told to, so all at the same time.
      const isPolite = random.chance(0.4)
      const stopping = new AbortController()
      const probing = this.#probe(app, process, stopping.signal)
      while (now() < Math.min(stopMs, this.#endMs)) {
        if (quiet.aborted) this.#endMs = Math.min(this.#endMs, now() + calmMs)
        let waitMs = 0
        for (let count = 0; count < burst && waitMs === 0; count += 1) {
          waitMs = (await limiter.take('k')).retryAfterMs
          if (waitMs === 0) this.#onAllowed({ process, atMs: now() })
        }
        await clock.sleep(isPolite && waitMs > 0 ? waitMs : random.integer(100, 300))
      }
      stopping.abort()
      await probing
      await app.close({ timeoutMs: 60_000 })
    }
  }

  check(): void {
    const limit = this.#limit
    // Every process may begin with a burst, because it has not refused the key yet.
    const steadyFromMs = (this.#allowed[0]?.atMs ?? 0) + perMs / 2
    // The takes come in bursts, so after a late recovery none may end an untroubled window.
    const judged = [...this.#allowed, { atMs: this.#endMs }].filter(
      ({ atMs }) => atMs - perMs > steadyFromMs && !this.#isTroubled(atMs - perMs, atMs),
    )
    const calmFromMs = this.#endMs - calmMs + delayMs
    const most = this.#mostUpTo(judged)
    const mostInCalm = this.#mostUpTo(judged.filter(({ atMs }) => atMs - perMs > calmFromMs))
    const delayedBound = limit + Math.max(limit / 2, this.processCount)
    this.#run.note(`${judged.length} windows are judged: at most ${most / limit} times the limit`)
    this.#run.require(most > 0, 'the flood is allowed something after the faults')
    this.#run.require(most <= delayedBound, `${most} in a window is within ${delayedBound}`)
    this.#run.require(
      mostInCalm <= 1.25 * limit,
      `${mostInCalm} in a window without faults is within 1.25 times ${limit}`,
    )
    this.#run.require(most >= limit / 2, `${most} in a window is half of ${limit} or more`)
  }

  #onAllowed(latest: Allowed): void {
    const { process, atMs } = latest
    this.#allowed.push(latest)
    const window = this.#within(atMs)
    const own = window.filter((one) => one.process === process).length
    this.#run.require(own <= this.#limit, `${own} of process ${process} is within the limit`)
  }

  /** Returns the most takes in one of the windows that end at these times. */
  #mostUpTo(ends: readonly Pick<Allowed, 'atMs'>[]): number {
    return Math.max(0, ...ends.map(({ atMs }) => this.#within(atMs).length))
  }

  #within(upToMs: number): Allowed[] {
    return this.#allowed.filter(({ atMs }) => atMs > upToMs - perMs && atMs <= upToMs)
  }

  #isTroubled(fromMs: number, upToMs: number): boolean {
    return this.#troubles.some((one) => one.fromMs <= upToMs && one.upToMs >= fromMs)
  }

  /** Notes when a process is out of touch. */
  async #probe(app: App, process: number, signal: AbortSignal): Promise<void> {
    const { clock } = this.#run
    while (!signal.aborted) {
      const fromMs = clock.now()
      const sync = async (): Promise<unknown> => (await app.session({ signal })).sync({ signal })
      const isLost = await sync().then(
        () => false,
        () => !signal.aborted,
      )
      if (isLost || clock.now() - fromMs > delayMs) {
        this.#troubles.push({ fromMs: fromMs - 1_000, upToMs: clock.now() + 1_000 })
        this.#run.note(`process ${process} was out of touch for ${clock.now() - fromMs} ms`)
      }
      await clock.sleep(1_000, signal).catch(() => undefined)
    }
  }
}
