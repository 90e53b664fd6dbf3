/**
 * Draws what a round does. Its *steps* follow each other, and the queue settles between them, so every answer is determined.
 * Workers run only in the steps that say so, and with a pause while the others are compared.
 */
import type { Entropy } from 'conclave/recipes'

/** Each job's `keepMs`, delay and so on is a multiple of this. Steps take far less, so no answer depends on their speed. */
export const epochMs = 2 * 3_600_000
export const groups = ['a', 'b', 'c']

export interface JobData {
  /** No two jobs of a round have the same. */
  readonly serial: number
  readonly does: 'return' | 'fail' | 'wait'
  readonly padding: string
}

export interface Addition {
  readonly data: JobData
  readonly id?: string
  readonly replace?: boolean
  readonly key?: string
  readonly group?: string
  readonly priority?: number
  readonly delayMs?: number
  readonly keepMs?: number
}

/** An id that was given, or the position of one among those that adds have returned. */
export type Target = string | number

export type Step =
  | { readonly type: 'add' | 'run'; readonly job: Addition }
  | { readonly type: 'addAll'; readonly jobs: readonly Addition[] }
  /** Several processes add the same ids at once. */
  | { readonly type: 'race'; readonly jobs: readonly Addition[] }
  | {
      readonly type: 'get' | 'remove' | 'retry' | 'cancel' | 'signal' | 'watch'
      readonly target: Target
    }
  | { readonly type: 'counts'; readonly group?: string }
  | {
      readonly type: 'list'
      readonly group?: string
      readonly state?: 'waiting' | 'delayed'
      readonly order: 'oldest' | 'newest'
      readonly limit: number
    }
  | {
      readonly type: 'clear'
      readonly group?: string
      readonly state: 'waiting' | 'delayed' | 'failed'
    }
  | { readonly type: 'pause' | 'resume'; readonly group: string }
  | { readonly type: 'cap'; readonly group: string; readonly maxBytes: number | false }
  | { readonly type: 'retryAll' | 'delete' | 'survey' }
  /** Starts the workers, which refill the paused queue, or stops them. */
  | { readonly type: 'toggle workers' }
  /** Resumes the queue until nothing can start. Meanwhile these jobs are added. */
  | { readonly type: 'work'; readonly jobs: readonly Addition[] }
  | { readonly type: 'next epoch' }
  /** Fills the memory with jobs that never start, unless they are there. Without them, the tail closes. */
  | { readonly type: 'ballast' }

export function drawScript(entropy: Entropy): Step[] {
  const draws = new Draws(entropy)
  const steps = Array.from({ length: 40 + draws.below(40) }, () => draws.step())
  return [{ type: 'ballast' }, ...steps, { type: 'survey' }, { type: 'work', jobs: [] }]
}

class Draws {
  readonly #entropy: Entropy
  #serial = 0

  constructor(entropy: Entropy) {
    this.#entropy = entropy
  }

  below(count: number): number {
    return Math.floor(this.#entropy.fraction() * count)
  }

  of<const T>(...values: T[]): T {
    return values[this.below(values.length)]!
  }

  step(): Step {
    const inGroup = this.#sometimes(2, { group: this.of(...groups) })
    const target = this.below(2) === 0 ? this.#id() : this.below(1_000)
    const weighted: [number, () => Step][] = [
      [8, () => ({ type: 'add', job: this.#job() })],
      [2, () => ({ type: 'run', job: this.#job() })],
      [6, () => ({ type: 'addAll', jobs: this.#jobs(this.of(3, 3, 10, 10, 30, 80, 270)) })],
      [2, () => ({ type: 'race', jobs: this.#jobs(this.of(2, 40)).map((job) => raced(job)) })],
      [
        14,
        () => ({ type: this.of('get', 'remove', 'retry', 'cancel', 'signal', 'watch'), target }),
      ],
      [3, () => ({ type: 'counts', ...inGroup })],
      [
        3,
        () => {
          const state = this.#sometimes(2, { state: this.of('waiting', 'delayed') })
          return {
            type: 'list',
            ...inGroup,
            ...state,
            order: this.of('oldest', 'newest'),
            limit: this.of(7, 100),
          }
        },
      ],
      [1, () => ({ type: 'clear', ...inGroup, state: this.of('waiting', 'delayed', 'failed') })],
      [2, () => ({ type: this.of('pause', 'resume'), group: this.of(...groups) })],
      [
        1,
        () => ({
          type: 'cap',
          group: this.of(...groups),
          maxBytes: this.of<number | false>(false, 20_000),
        }),
      ],
      [2, () => ({ type: this.of('retryAll', 'survey', 'survey', 'delete') })],
      [2, () => ({ type: 'toggle workers' })],
      [3, () => ({ type: 'work', jobs: this.#jobs(this.of(0, 20)).map((job) => beside(job)) })],
      [1, () => ({ type: 'next epoch' })],
      [5, () => ({ type: 'ballast' })],
    ]
    return this.of(...weighted.flatMap(([weight, draw]) => Array<() => Step>(weight).fill(draw)))()
  }

  #jobs(count: number): Addition[] {
    const common = this.#job()
    const isUniform = this.below(2) === 0
    return Array.from({ length: count }, () =>
      isUniform ? { ...without(common, 'id', 'replace'), data: this.#data() } : this.#job(),
    )
  }

  #job(): Addition {
    const named = { id: this.#id(), ...this.#sometimes(3, { replace: true }) }
    return {
      data: this.#data(),
      ...this.#sometimes(2, named),
      ...this.#sometimes(3, { key: `k${this.below(5)}` }),
      ...this.#sometimes(2, { group: this.of(...groups) }),
      ...this.#sometimes(4, { priority: this.of(-1, 1) }),
      ...this.#sometimes(6, { delayMs: this.of(0.5, 1.5) * epochMs }),
      ...this.#sometimes(12, { keepMs: 1_000 * epochMs }),
    }
  }

  #data(): JobData {
    const does = this.below(25) === 0 ? this.of('fail', 'fail', 'wait') : 'return'
    return { serial: (this.#serial += 1), does, padding: 'x'.repeat(this.of(0, 0, 50, 300)) }
  }

  #id(): string {
    return `id${this.below(40)}`
  }

  #sometimes<T extends object>(oneIn: number, fields: T): Partial<T> {
    return this.below(oneIn) === 0 ? fields : {}
  }
}

/** Whoever wins the race, the same jobs are stored. Keys would get the order of the winners. */
function raced({ data, priority }: Addition): Addition {
  return { data, id: `raced${data.serial}`, ...(priority !== undefined && { priority }) }
}

/** Whether an id is taken, or a group is at its cap, would depend on how far the workers are. */
function beside(job: Addition): Addition {
  return { ...without(job, 'id', 'replace'), ...(job.group !== undefined && { group: 'uncapped' }) }
}

export function without<Key extends keyof Addition>(
  job: Addition,
  ...keys: Key[]
): Omit<Addition, Key> {
  const kept = Object.entries(job).filter(([key]) => !keys.includes(key as Key))
  return Object.fromEntries(kept) as Omit<Addition, Key>
}
