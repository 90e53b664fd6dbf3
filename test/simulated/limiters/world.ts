/**
 * Processes that agree on the takes of a limiter, without peers or a topic. Each pair has a link of its own, which keeps
 * the order and has changing delays, so that news can arrive through a third process before it does directly.
 */
import { Random, Scheduler } from '@conclave/sim'
import { Agreement } from '../../../packages/recipes/src/limiter/relay/agreement.ts'
import { tickMs } from '../../../packages/recipes/src/limiter/relay/contacts.ts'
import type { Message } from '../../../packages/recipes/src/limiter/relay/messages.ts'
import { Tallies } from '../../../packages/recipes/src/limiter/counting/tallies.ts'
import type { Tally } from '../../../packages/recipes/src/limiter/counting/tally.ts'

/** No take leaves the window during a run. */
const perMs = 3_600_000

interface Link {
  delayMs: number
  freeMs: number
}

export class World {
  readonly random: Random
  readonly processes: Process[] = []
  /** The longest delay of a link, and the chance that it loses a message. */
  maxDelayMs = 1
  lossChance = 0
  /** True for a pair of processes between which nothing passes. */
  isCut: (from: Process, to: Process) => boolean = () => false
  /** True for a link that holds its messages for 150 ms. */
  isSlow: (from: Process, to: Process) => boolean = () => false
  #startCount = 0
  readonly #scheduler = new Scheduler()
  readonly #links = new Map<string, Link>()

  constructor(seed: number) {
    this.random = new Random(seed, 'delay-data')
  }

  get nowMs(): number {
    return this.#scheduler.now / 1_000
  }

  after(ms: number, action: () => void): void {
    this.#scheduler.after(Math.ceil(ms * 1_000), action)
  }

  advance(ms: number): void {
    this.#scheduler.runUntil(this.#scheduler.now + ms * 1_000)
  }

  start(): Process {
    const process = new Process(this, `p${(this.#startCount += 1)}`)
    this.processes.push(process)
    process.run(() => process.agreement.arrival.begin())
    return process
  }

  /** Ends a process without a goodbye. */
  crash(process: Process): void {
    process.freeze()
    this.processes.splice(this.processes.indexOf(process), 1)
  }

  broadcast(from: Process, message: Message): void {
    for (const to of this.processes) {
      if (to === from || this.isCut(from, to)) continue
      const link = this.#linkOf(from, to)
      const delayMs = this.isSlow(from, to) ? 150 : link.delayMs
      link.freeMs = Math.max(link.freeMs, this.nowMs + delayMs) + 0.002
      const { contacts } = to.agreement
      const isLost = this.random.chance(this.lossChance)
      this.after(link.freeMs - this.nowMs, () =>
        to.run(() => (isLost ? contacts.onGap() : contacts.onMessage(message))),
      )
    }
  }

  #linkOf(from: Process, to: Process): Link {
    const name = `${from.id} ${to.id}`
    const link = this.#links.get(name) ?? { delayMs: 0.1, freeMs: 0 }
    if (!this.#links.has(name) || this.random.chance(0.02))
      link.delayMs = this.random.chance(0.25) ? this.random.unit() * this.maxDelayMs : 0.1
    this.#links.set(name, link)
    return link
  }
}

export class Process {
  readonly id: string
  readonly agreement: Agreement
  readonly #world: World
  readonly #tallies = new Tallies(1_000)
  readonly #soon: (() => void)[] = []
  /** What has come while it is frozen. */
  #backlog: (() => void)[] | undefined

  constructor(world: World, id: string) {
    this.id = id
    this.#world = world
    const tallies = this.#tallies
    const unlogged = (): Tally[] =>
      tallies.heaviestFirst(world.nowMs, ({ unpublished }) => unpublished > 0)
    this.agreement = new Agreement(
      {
        id,
        nowMs: () => world.nowMs,
        publish: (message) => world.broadcast(this, message),
        startTick: () =>
          world.after(tickMs, () => this.run(() => this.agreement.contacts.onTick())),
        soon: (callback) => this.#soon.push(callback),
        unlogged: () => ({
          logged: [0, false],
          deltas: unlogged().map((tally) => tally.unpublishedDelta(world.nowMs)),
        }),
        readUpTo: () => 0,
        onDelta: (delta, sentMs) => tallies.merge(delta, sentMs, world.nowMs, 'relay'),
        onOrphan: (delta, sentMs) => tallies.merge(delta, sentMs, world.nowMs, 'own'),
        onArrived: () => undefined,
        hasReadTopic: () => true,
        countOthers: (onAnswer) => {
          const count = world.processes.length - 1
          world.after(1, () => this.run(() => onAnswer(count)))
        },
      },
      tallies,
    )
  }

  /** Runs one turn of its event loop. */
  run(action: () => void): void {
    if (this.#backlog !== undefined) return void this.#backlog.push(action)
    action()
    while (this.#soon.length > 0) this.#soon.shift()?.()
  }

  /** Returns a function that lets it continue. */
  freeze(): () => void {
    const backlog: (() => void)[] = (this.#backlog = [])
    return () => {
      this.#backlog = undefined
      for (const action of backlog) this.run(action)
    }
  }

  used(key: string): number {
    return this.#tallies.find(key, this.#world.nowMs)?.used ?? 0
  }

  /** Takes `cost` if it fits the limit, or in any case without one. `onDecided` gets the key's count, or 0 after a refusal. */
  take(
    key: string,
    cost: number,
    limit: number | undefined,
    onDecided: (used: number) => void,
  ): void {
    const { agreement } = this
    const tally = this.#tallies.use(key, { limit: limit ?? 1, perMs }, this.#world.nowMs)
    const decide = (): void => {
      if (tally.used + cost > (limit ?? Infinity)) return onDecided(0)
      const endMs = this.#world.nowMs + perMs
      tally.add(endMs, cost, 'own', tally.rate)
      agreement.onTaken(tally, cost, endMs)
      onDecided(tally.used)
    }
    if (agreement.mayDecide(tally, cost, limit)) decide()
    else agreement.ask(tally, cost, limit, decide)
  }
}
