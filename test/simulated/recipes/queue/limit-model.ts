/**
 * The limits and pauses of a queue over time. A start is judged by the rules that were acknowledged before its claim, and by all
 * that have followed: it must obey one of them.
 */
import type { QueueGroupLimits, QueueRate } from 'conclave/recipes'
import type { Run } from '../recipe.ts'

export interface Rules {
  readonly queue: { readonly maxRunning: number; readonly rate: QueueRate | false }
  readonly perGroup: QueueGroupLimits | false
  readonly own: Readonly<Record<string, QueueGroupLimits | false>>
  readonly paused: Readonly<Record<string, boolean>>
}

export interface Start {
  readonly group: string
  /** That of its claim. */
  readonly zxid: number
  readonly startMs: number
  /** True if its worker may have lost it, so that others need not count it. */
  readonly mayBeLost: () => boolean
}

type LimitsIn = (rules: Rules) => {
  maxRunning?: number | undefined
  rate?: QueueRate | false | undefined
}

const noRules: Rules = {
  queue: { maxRunning: Infinity, rate: false },
  perGroup: false,
  own: {},
  paused: {},
}

export class LimitModel {
  readonly #run: Run
  /** Each holds for the claims after its zxid, which is `Infinity` until it is acknowledged. */
  readonly #history = [{ rules: noRules, zxid: 0 }]
  readonly #starts: Start[] = []
  readonly #running = new Set<Start>()

  constructor(run: Run) {
    this.#run = run
  }

  get rules(): Rules {
    return this.#history.at(-1)!.rules
  }

  /** Only one change may be under way. `store` returns a zxid that is not below that of its write. */
  async change(changed: Partial<Rules>, store: () => Promise<number>): Promise<void> {
    const entry = { rules: { ...this.rules, ...changed }, zxid: Infinity }
    this.#history.push(entry)
    this.#run.note(`storing ${JSON.stringify(changed)}`)
    entry.zxid = await store()
    this.#run.note(`acknowledged at zxid ${entry.zxid}`)
  }

  onStarted(start: Start): void {
    const { group } = start
    this.#starts.push(start)
    this.#running.add(start)
    this.#run.require(
      this.#rulesSince(start).some(({ paused }) => paused[group] !== true),
      `group ${group} starts no job while it is paused`,
    )
    this.#checkLimits(
      start,
      'the queue',
      ({ queue }) => queue,
      () => true,
    )
    this.#checkLimits(
      start,
      `group ${group}`,
      ({ own, perGroup }) => own[group] || perGroup || {},
      (other) => other.group === group,
    )
  }

  onEnded(start: Start): void {
    this.#running.delete(start)
  }

  #rulesSince({ zxid }: Start): Rules[] {
    const from = this.#history.findLastIndex((entry) => entry.zxid < zxid)
    return this.#history.slice(from).map(({ rules }) => rules)
  }

  #checkLimits(
    start: Start,
    what: string,
    limitsIn: LimitsIn,
    counts: (other: Start) => boolean,
  ): void {
    const limits = this.#rulesSince(start).map(limitsIn)
    const most = Math.max(...limits.map(({ maxRunning = Infinity }) => maxRunning))
    const count = [...this.#running].filter((one) => counts(one) && !one.mayBeLost()).length
    this.#run.require(count <= most, `${what} runs at most ${most} jobs, not ${count}`)

    // A rate counts the starts that were claimed under it. A start after a block is known before its time.
    const { rate } = limitsIn(this.rules)
    if (!rate) return
    const times = this.#starts
      .filter(
        (one) =>
          counts(one) && this.#rulesSince(one).every((rules) => limitsIn(rules).rate === rate),
      )
      .map(({ startMs }) => startMs)
      .sort((a, b) => a - b)
    this.#run.require(
      times.every((ms, at) => (times[at + rate.limit] ?? Infinity) - ms >= rate.windowMs),
      `${what} starts at most ${rate.limit} jobs in ${rate.windowMs} ms`,
    )
  }
}
