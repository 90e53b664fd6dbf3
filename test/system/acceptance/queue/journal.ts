/**
 * What producers and workers have done, in a file outside of Conclave. Each line is one synchronous append, so a kill
 * loses none. All processes share one monotonic clock.
 */
import assert from 'node:assert/strict'
import { appendFileSync, readFileSync } from 'node:fs'
import { nowMs } from '../../../support/processes/waiting.ts'

/** Each call of `add` has another job number, even if it repeats one that has failed. */
type Event =
  | { readonly type: 'added' | 'refused' | 'began' | 'ended'; readonly job: number }
  /** Worker `by` has lost its session. */
  | { readonly type: 'expired' }
  | { readonly type: 'killed'; readonly victim: string }
  | { readonly type: 'fault' }

type Line = Event & { readonly by: string; readonly atMs: number }

interface Run {
  readonly by: string
  readonly beganMs: number
  endedMs: number
}

/** A time in which a worker could not store the ends of its jobs, and after which it no longer had them. */
interface Loss {
  readonly by: string
  readonly fromMs: number
  readonly toMs: number
}

export interface Verdict {
  readonly repeatCount: number
  readonly expiryCount: number
  readonly summary: string
}

/** A job stays claimed until its end is committed, which takes less than this even on a busy machine. */
const commitMs = 2_000

export class Journal {
  readonly path: string
  readonly #by: string

  /** `by` names this process in its lines. */
  constructor(path: string, by: string) {
    this.path = path
    this.#by = by
  }

  note(event: Event): void {
    appendFileSync(this.path, `${JSON.stringify({ ...event, by: this.#by, atMs: nowMs() })}\n`)
  }

  /** Throws unless each added job has ended, no refused one has run, and only a loss has repeated one. */
  judge(): Verdict {
    const lines = readFileSync(this.path, 'utf8')
      .trimEnd()
      .split('\n')
      .map((line) => JSON.parse(line) as Line)
    const jobsOf = (wanted: 'added' | 'refused'): number[] =>
      lines.flatMap((line) => (line.type === wanted ? [line.job] : []))
    const [added, runs, losses] = [jobsOf('added'), runsIn(lines), lossesIn(lines)]
    const hasEnded = (job: number): boolean =>
      runs.get(job)?.some(({ endedMs }) => endedMs < Infinity) === true
    assert.deepEqual(
      added.filter((job) => !hasEnded(job)),
      [],
      'added jobs have not finished',
    )
    assert.deepEqual(
      jobsOf('refused').filter((job) => runs.has(job)),
      [],
      'jobs have run although their add was not applied',
    )
    const repeated = [...runs].flatMap(([job, all]) =>
      all.slice(0, -1).map((run) => ({ job, ...run })),
    )
    const wasLost = ({ by, beganMs, endedMs }: Run): boolean =>
      losses.some((loss) => loss.by === by && beganMs <= loss.toMs && endedMs >= loss.fromMs)
    assert.deepEqual(
      repeated.filter((run) => !wasLost(run)),
      [],
      'runs were repeated without a kill or a lost session',
    )
    const count = (wanted: Line['type']): number =>
      lines.filter(({ type }) => type === wanted).length
    const [repeatCount, expiryCount] = [repeated.length, count('expired')]
    const summary =
      `each of ${added.length} added jobs has finished, and ${runs.size - added.length} whose add had an unknown outcome; ` +
      `${repeatCount} runs were repeated after ${count('killed')} kills and ${expiryCount} lost sessions`
    return { repeatCount, expiryCount, summary }
  }
}

function runsIn(lines: readonly Line[]): ReadonlyMap<number, readonly Run[]> {
  const runs = new Map<number, Run[]>()
  for (const line of lines) {
    const { by, atMs } = line
    if (line.type === 'began') {
      runs.set(line.job, [...(runs.get(line.job) ?? []), { by, beganMs: atMs, endedMs: Infinity }])
    } else if (line.type === 'ended') {
      runs.get(line.job)!.findLast((run) => run.by === by)!.endedMs = atMs
    }
  }
  return runs
}

/** A worker's ends can be stuck from the start of the fault that costs it its life or its session. */
function lossesIn(lines: readonly Line[]): readonly Loss[] {
  const losses: Loss[] = []
  let faultMs = Infinity
  for (const line of lines) {
    if (line.type === 'fault') faultMs = line.atMs
    if (line.type !== 'killed' && line.type !== 'expired') continue
    const by = line.type === 'killed' ? line.victim : line.by
    losses.push({ by, fromMs: faultMs - commitMs, toMs: line.atMs })
  }
  return losses
}
