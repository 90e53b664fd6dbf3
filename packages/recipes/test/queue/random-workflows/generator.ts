/** Draws the plan of a seed. */
import type { Entropy } from 'conclave/recipes'
import { entropyFor } from './entropy.ts'
import {
  ownNodes,
  queueNames,
  type Fault,
  type Plan,
  type Step,
  type Tree,
  type Wait,
  type Workflow,
} from './plan.ts'

export const workflowsPerRound = 25
const maxDepth = 3
/** All workflows start within this time, so that a fault hits several. */
const startsMs = 3_000
/** There are few, so that outcomes often coincide. The short ones are as long as a few writes. */
const durationsMs = [0, 0, 2, 5, 20, 100, 100, 400, 1_500]

export function drawPlan(seed: number): Plan {
  return new PlanGenerator(seed).plan()
}

class PlanGenerator {
  readonly #seed: number
  readonly #entropy: Entropy
  #nameCount = 0

  constructor(seed: number) {
    this.#seed = seed
    this.#entropy = entropyFor('plan', seed)
  }

  plan(): Plan {
    const workerCount = this.#pick([1, 2, 2, 3])
    const faults = this.#some(0, 6, () => this.#fault(workerCount))
    return {
      seed: this.#seed,
      workerCount,
      concurrency: this.#pick([2, 10, 30]),
      lossRate: this.#pick([0, 0.02, 0.1]),
      faults: faults.toSorted((one, other) => one.atMs - other.atMs),
      workflows: Array.from({ length: workflowsPerRound }, (_, at) => this.#workflow(`w${at}`)),
    }
  }

  #fault(workerCount: number): Fault {
    const type = this.#pick(['crash', 'crash at a write', 'expiry', 'deploy', 'deploy'] as const)
    const graceMs = type === 'deploy' ? this.#pick([0, 50, 5_000]) : undefined
    return { type, atMs: this.#below(2 * startsMs), worker: this.#below(workerCount), graceMs }
  }

  #workflow(id: string): Workflow {
    this.#nameCount = 0
    const isCancelled = this.#chance(0.4)
    const tree = isCancelled && this.#chance(0.8) ? this.#try(maxDepth) : this.#branch(maxDepth)
    return {
      id,
      tree,
      delayMs: this.#below(startsMs),
      cancelMs: isCancelled ? this.#pick([-5, 0, 2, 5, 10, 20, 20, 50, 100, 300]) : undefined,
      // The retry of a parent also continues its children, which the ledger does not follow.
      isRetried: !isCancelled && !ownNodes(tree).some((node) => 'queue' in node),
      replayAfter: this.#pick([undefined, undefined, 1, 2, 3]),
    }
  }

  #tree(depth: number): Tree {
    if (depth > 0 && this.#chance(0.55)) return this.#branch(depth)
    const type = this.#pick(['step', 'step', 'step', 'sleep', 'wait'] as const)
    if (type === 'sleep') return { type, name: this.#name(type), ms: this.#duration() }
    return type === 'step' ? this.#step() : this.#wait()
  }

  #branch(depth: number): Tree {
    const parts = (least: number, most: number): Tree[] =>
      this.#some(least, most, () => this.#tree(depth - 1))
    if (this.#chance(0.15)) return this.#try(depth)
    if (this.#chance(0.25)) {
      const type = this.#pick(['run', 'run', 'runAll'] as const)
      const [name, queue] = [this.#name(type), this.#pick(queueNames)]
      return { type, name, queue, parts: type === 'run' ? parts(1, 1) : parts(0, 3) }
    }
    const types = ['sequence', 'sequence', 'all', 'allSettled', 'race', 'race', 'any'] as const
    return { type: this.#pick(types), parts: parts(2, 3) }
  }

  #try(depth: number): Tree {
    const body = depth === maxDepth ? this.#branch(depth - 1) : this.#tree(depth - 1)
    const compensation = this.#chance(0.7) ? this.#step() : this.#tree(depth - 1)
    return { type: 'try', parts: [body, compensation], rethrows: this.#chance(0.4) }
  }

  #step(): Step {
    return {
      type: 'step',
      name: this.#name('step'),
      ms: this.#duration(),
      throws: this.#chance(0.55) ? 0 : this.#pick([1, 1, 2, 9, 'fatal', 'fatal'] as const),
      attempts: this.#pick([undefined, undefined, 1, 2, 4]),
    }
  }

  #wait(): Wait {
    const count = this.#pick([undefined, undefined, undefined, 1, 3])
    const timeoutMs = this.#duration()
    const pauseMs = (): number =>
      this.#chance(0.4) ? Math.max(0, timeoutMs + this.#below(9) - 4) : this.#duration()
    return {
      type: 'wait',
      name: this.#name('wait'),
      timeoutMs,
      count,
      pausesMs: this.#some(0, (count ?? 1) + 1, pauseMs),
      isEarly: this.#chance(0.3),
    }
  }

  #name(type: string): string {
    return `${type}${(this.#nameCount += 1)}`
  }

  #duration(): number {
    return this.#pick(durationsMs)
  }

  #some<T>(least: number, most: number, draw: () => T): T[] {
    return Array.from({ length: least + this.#below(most - least + 1) }, draw)
  }

  #pick<T>(list: readonly T[]): T {
    return list[this.#below(list.length)] as T
  }

  #below(limit: number): number {
    return Math.floor(this.#entropy.fraction() * limit)
  }

  #chance(probability: number): boolean {
    return this.#entropy.fraction() < probability
  }
}
