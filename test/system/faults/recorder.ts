/**
 * Writes the calls and events of a service's clients, one per line. It writes synchronously, before
 * the call is made, so that the line is there even if the process is killed.
 */
import { readFileSync, writeSync, openSync } from 'node:fs'
import type { CallEntry, HistoryEntry, HistoryOperation } from '@conclave/sim'

/** A call without an answer yet. */
type Begun = Pick<CallEntry, 'session' | 'id' | 'operation' | 'calledAt'>

/**
 * A change of a session's state. It is not part of the history, but the checks of ephemerals need
 * it.
 */
export interface SessionLine {
  readonly type: 'session'
  readonly session: string
  readonly state: string
  readonly at: number
}

type Line = HistoryEntry | SessionLine | ({ readonly type: 'begun' } & Begun)

/** Returns microseconds of a clock that all processes of the machine share. */
export function nowUs(): number {
  return Number(process.hrtime.bigint()) / 1_000
}

export class Recorder {
  readonly #file: number
  #lastCall = 0
  /** The number of successful writes. */
  writeCount = 0

  constructor(path: string) {
    this.#file = openSync(path, 'a')
  }

  session(session: string, state: string): void {
    this.#write({ type: 'session', session, state, at: nowUs() })
  }

  begin(session: string, operation: HistoryOperation): Begun {
    const begun = { session, id: ++this.#lastCall, operation, calledAt: nowUs() }
    this.#write({ type: 'begun', ...begun })
    return begun
  }

  end(begun: Begun, answer: Pick<CallEntry, 'outcome' | 'error' | 'result' | 'zxid'>): void {
    this.#write({ type: 'call', ...begun, returnedAt: nowUs(), ...answer })
  }

  event(entry: HistoryEntry & { readonly type: 'event' }): void {
    this.#write(entry)
  }

  #write(line: Line): void {
    writeSync(this.#file, `${JSON.stringify(line)}\n`)
  }
}

/** The merged recordings of one run. */
export interface Recorded {
  readonly entries: readonly HistoryEntry[]
  readonly sessions: readonly SessionLine[]
}

/**
 * Merges the recordings. A call without an answer gets the outcome `unknown`. So does the close of a session
 * whose process was killed: its peer may end the session when it runs again.
 */
export function readRecordings(paths: readonly string[]): Recorded {
  const entries: HistoryEntry[] = []
  const sessions: SessionLine[] = []
  for (const path of paths) {
    const unanswered = new Map<number, Begun>()
    const open = new Set<string>()
    let last = { id: 0, at: 0 }
    for (const text of readFileSync(path, 'utf8').split('\n')) {
      // The last line of a killed process may be incomplete.
      const line = parseLine(text)
      if (line === undefined) continue
      if (line.type === 'session') {
        sessions.push(line)
        if (line.state === 'opened') open.add(line.session)
        if (line.state === 'expired' || line.state === 'closed') open.delete(line.session)
      } else if (line.type === 'begun') {
        unanswered.set(line.id, line)
        last = { id: line.id, at: line.calledAt }
      } else {
        if (line.type === 'call') unanswered.delete(line.id)
        entries.push(line)
      }
    }
    for (const session of open) {
      last = { id: last.id + 1, at: last.at }
      const operation = { type: 'close-session' } as const
      unanswered.set(last.id, { session, id: last.id, operation, calledAt: last.at })
    }
    for (const { session, id, operation, calledAt } of unanswered.values()) {
      const call = { type: 'call', session, id, operation, calledAt } as const
      entries.push({ ...call, returnedAt: null, outcome: 'unknown' })
    }
  }
  return { entries, sessions }
}

function parseLine(text: string): Line | undefined {
  try {
    return JSON.parse(text) as Line
  } catch {
    return undefined
  }
}
