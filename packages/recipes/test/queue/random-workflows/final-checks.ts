/** The invariants of a round's end, and of what `onError` is told. */
import { cancelled, crashed, formatEvent, textOfError } from './checks.ts'
import type { Ledger } from './ledger.ts'
import { ownNodes, queueNames } from './plan.ts'
import type { Process } from './process.ts'
import { checkSignals } from './signals.ts'

/** The errors that the workflows throw. */
const plannedErrors = new RegExp(
  `^(planned: |All promises were rejected$|${cancelled}$|${crashed}$)`,
)
/** Any znode of a family, and the data, the results and the logs of jobs. */
const leftovers = /^\/shop\/(families\/[^/]+|queues\/[^/]+\/data\/\d+)\/./

export function checkReport(ledger: Ledger, process: Process, error: unknown, work: string): void {
  const text = textOfError(error)
  if (plannedErrors.test(text)) return
  // A forced replay can follow a caught error.
  if (text.includes('has thrown later() after it caught')) return
  const job = ledger.jobs.values().find(({ id, queue }) => work === `job ${id} of queue ${queue}`)
  // It may have ended with signals that no wait has taken.
  if (job !== undefined && job.signals.size > 0 && /\bsignals?\b/.test(text)) return
  ledger.violate(job, 'onError gets no unexpected report', `${process.name}, ${work}: ${text}`)
}

/** Returns true if no job is waiting, delayed or running. */
export async function isDrained(observer: Process): Promise<boolean> {
  for (const name of queueNames) {
    const { waiting, delayed, running } = await observer.queue(name).counts()
    if (waiting + delayed + running > 0) return false
  }
  return true
}

/** Each job has ended as its function has, and its waits agree with their signals. */
export async function checkEndings(ledger: Ledger, observer: Process): Promise<void> {
  const pages = await Promise.all(
    queueNames.map((name) => observer.queue(name).list({ limit: 1_000 })),
  )
  const stored = new Map(pages.flatMap(({ jobs }) => jobs).map((one) => [one.id, one]))
  for (const job of ledger.jobs.values()) {
    for (const node of ownNodes(job.tree)) if (node.type === 'wait') checkSignals(ledger, job, node)
    // A child may be cancelled before it has started.
    if (job.id === undefined) continue
    const { state = 'done', error, step } = stored.get(job.id) ?? {}
    if (state !== 'done' && state !== 'failed') {
      ledger.violate(job, 'every job ends', `it is ${state}, at ${JSON.stringify(step)}`)
      continue
    }
    const { ending } = job
    const text = state === 'failed' ? textOfError(error) : undefined
    if (state === 'done' ? ending?.type === 'returns' : ending?.text === text) continue
    const mayBeCancelled = job.parent !== undefined || job.workflow.cancelMs !== undefined
    // Without a saved call, it counts as not started.
    if (mayBeCancelled && text === cancelled && job.outcomes.size === 0) continue
    const own = ending === undefined ? 'has not ended' : formatEvent(ending)
    const message = `it is ${state}${text === undefined ? '' : ` with "${text}"`}, but its function ${own}`
    ledger.violate(job, 'a job ends as its function does', message)
  }
}

/** Returns the znodes that only jobs need, and the bytes that the queues count. */
export async function findLeftovers(observer: Process): Promise<string[]> {
  const session = await observer.session()
  const znodes = await Array.fromAsync(session.scan('/shop', { depth: 'subtree' }))
  const found = znodes.map(({ path }) => path).filter((path) => leftovers.test(path))
  for (const name of queueNames) {
    const { bytes } = await observer.queue(name).counts()
    if (bytes !== 0) found.push(`${bytes} bytes of queue ${name}`)
  }
  return found
}
