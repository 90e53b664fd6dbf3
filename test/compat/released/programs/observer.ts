/** What all kinds of program share: an ensemble in virtual time, two processes, and the record of what their user observes. */
import { Random } from '@conclave/sim'
import type { App, Entropy, JoinOptions } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from 'conclave/testing'

/** By `SUBJECT: ASPECT`, such as `a0-2: call` for the third copy of the first actor. What has not happened is missing. */
export type Observations = Map<string, { readonly outcome: string; readonly atMs: number }>

export const ignore = (): undefined => undefined

export function codeOf(error: unknown): string {
  return (error as { readonly code?: string }).code ?? 'Error'
}

/** Runs `program` on a new ensemble, and returns what it has observed. */
export async function observed(
  seed: number,
  program: (observer: Observer) => Promise<void>,
): Promise<Observations> {
  // Heartbeats are most of the work.
  await using group = await ensemble({ peers: 3, seed, timing: { heartbeatMs: 250 } })
  const observer = new Observer(group, seed)
  await program(observer)
  return new Map(observer.seen)
}

export class Observer {
  readonly group: TestEnsemble
  readonly seen: Observations = new Map()
  /** Time 0 of the program. Its processes start before it. */
  readonly startMs: number
  readonly #entropy: Entropy

  constructor(group: TestEnsemble, seed: number) {
    this.group = group
    this.startMs = group.clock.now() + 3_000
    const random = new Random(seed, 'workload')
    const word = (): string => random.bits().toString(16).padStart(8, '0')
    this.#entropy = {
      fraction: () => random.unit(),
      id: () => Array.from({ length: 4 }, word).join(''),
    }
  }

  /** The time of the program. */
  get nowMs(): number {
    return this.group.clock.now() - this.startMs
  }

  /** Returns the options of `join` for the process `id`. */
  optionsOf(id: string, onError: JoinOptions['onError'] = ignore): JoinOptions {
    return { id, clock: this.group.clock, entropy: this.#entropy, onError }
  }

  /** Only the first outcome counts. */
  record(subject: string, aspect: string, outcome: unknown): void {
    const key = `${subject}: ${aspect}`
    if (!this.seen.has(key)) this.seen.set(key, { outcome: String(outcome), atMs: this.nowMs })
  }

  /** Records how the promise settles. */
  async observe(subject: string, aspect: string, promise: Promise<unknown>): Promise<void> {
    const outcome = await promise.then((result) => JSON.stringify(result ?? 'resolved'), codeOf)
    this.record(subject, aspect, outcome)
  }

  /** Records what a probe would look at. */
  recordHealth(app: App): void {
    const { ok, state, works } = app.health()
    const problems = new Set(works.flatMap(({ problem }) => problem ?? []))
    this.record(app.id, 'health', [ok, state, ...[...problems].sort()].join(' '))
  }

  until(ms: number): Promise<void> {
    return this.group.clock.sleep(Math.max(0, ms - this.nowMs))
  }
}
