/** The names and values of the signals for a wait, and the invariants of what its calls get. */
import { roundingMs } from './checks.ts'
import type { JobRecord, Ledger } from './ledger.ts'
import type { Wait } from './plan.ts'

export function waitNames({ name, count }: Wait): string[] {
  return count === undefined ? [name] : Array.from({ length: count }, (_, at) => `${name}.${at}`)
}

export function signalNames({ name, count }: Wait): string[] {
  return count === undefined ? [name] : [`${name}a`, `${name}b`]
}

/** Returns the name of a wait's signal number `at`. */
export function signalName(wait: Wait, at: number): string {
  const names = signalNames(wait)
  return names[at % names.length]!
}

/** Compares the answers of `signal` with what the waits have got. The signals were sent one after the other. */
export function checkSignals(ledger: Ledger, job: JobRecord, wait: Wait): void {
  const violate = (message: string): void =>
    ledger.violate(job, 'a signal that was answered true is what its wait gets', message)
  const sent = job.signals.get(wait.name) ?? []
  const hasIds = wait.count !== undefined
  if (!hasIds && sent.filter(({ answer }) => answer === true).length > 1)
    violate(`two values for ${wait.name} were answered true`)
  let unread = sent.map((one, at) => ({ ...one, text: `${signalName(wait, at)}=${one.value}` }))
  for (const name of waitNames(wait)) {
    const outcome = job.outcomes.get(name)
    if (outcome?.type !== 'gets') return
    const next = unread.find(({ answer }) => answer === true)
    if (outcome.text === 'timeout') {
      // A signal with an id may come after the deadline, for a later wait.
      const dueMs = hasIds ? job.calledMs.get(name)! + wait.timeoutMs - roundingMs : Infinity
      if (next && next.answeredMs < dueMs) violate(`${name} has timed out in spite of ${next.text}`)
      continue
    }
    const got = unread.find(({ text }) => text === outcome.text)
    if (got === undefined) return violate(`${name} got ${outcome.text}, which was not unread`)
    if (got.answer === false) violate(`${name} got ${got.text}, which was answered false`)
    if (next && next !== got && (!hasIds || unread.indexOf(next) < unread.indexOf(got)))
      violate(`${name} got ${got.text} instead of ${next.text}`)
    unread = unread.slice(unread.indexOf(got) + 1)
  }
}
