/**
 * Streams large results from the peer's thread to the application's: scans, and the initial changes of a watch (its
 * *beginning*). Such a stream is a *series*. The application fetches it in parts, so that a million znodes neither
 * block an event loop nor need the memory for one large message.
 */
import { mayRead, TransientMap } from '@conclave/core/internal'
import type { Change } from '@conclave/core'
import type { ReplicaState, StateScan } from '../../session/local/applied-state.ts'
import { packError } from '../messages/packed-errors.ts'
import type { FoundZnode, SeriesPart, SeriesRequest } from '../messages/messages.ts'

/** A part ends when it reaches one of these. */
const maxPartCount = 1_000
const maxPartBytes = 256 * 1_024

type Contents = Omit<SeriesPart, 'type' | 'series'>

interface Series {
  next(): Contents
  close(): void
}

export class SeriesTable {
  readonly #state: ReplicaState
  readonly #send: (part: SeriesPart) => void
  readonly #inProgress = new TransientMap<number, Series>()

  constructor(state: ReplicaState, send: (part: SeriesPart) => void) {
    this.#state = state
    this.#send = send
  }

  /** Starts a series on the current state, and sends its first part. */
  begin(series: number, request: SeriesRequest): void {
    try {
      this.#inProgress.set(series, this.#open(request))
    } catch (error) {
      this.#send({ type: 'part', series, isLast: true, error: packError(error) })
      return
    }
    this.continue(series)
  }

  continue(series: number): void {
    const current = this.#inProgress.get(series)
    if (current === undefined) return
    let contents: Contents
    try {
      contents = current.next()
    } catch (error) {
      contents = { isLast: true, error: packError(error) }
    }
    if (contents.isLast) this.end(series)
    this.#send({ type: 'part', series, ...contents })
  }

  end(series: number): void {
    this.#inProgress.get(series)?.close()
    this.#inProgress.delete(series)
  }

  #open(request: SeriesRequest): Series {
    const { path, depth, identities } = request
    if (request.type === 'scan')
      return scanSeries(this.#state.scan(path, depth, identities), request)
    const beginning = this.#state.beginning(request.since, path, depth, identities)
    return watchSeries(beginning?.now ?? [].values())
  }
}

function scanSeries(scan: StateScan, { identities }: SeriesRequest): Series {
  return {
    next() {
      const znodes: FoundZnode[] = []
      let bytes = 0
      for (let count = 0; count < maxPartCount && bytes < maxPartBytes; count += 1) {
        // Never a promise, because the replica is in this thread.
        const found = scan.next() as Exclude<ReturnType<StateScan['next']>, Promise<unknown>>
        if (found === null) {
          return { znodes, at: scan.at, isLast: true, isOverrun: scan.isOverrun }
        }
        const { path, data, stat } = found
        if (!mayRead(found, identities)) continue
        znodes.push({ path, data, stat })
        bytes += data?.length ?? 0
      }
      return { znodes, at: scan.at, isLast: false }
    },
    close: () => scan.close(),
  }
}

function watchSeries(beginning: Iterator<Change, undefined>): Series {
  return {
    next() {
      const changes: Change[] = []
      let bytes = 0
      while (changes.length < maxPartCount && bytes < maxPartBytes) {
        const { value, done } = beginning.next()
        if (done === true) return { changes, isLast: true }
        changes.push(value)
        bytes += 'data' in value ? (value.data?.length ?? 0) : 0
      }
      return { changes, isLast: false }
    },
    close: () => void beginning.return?.(),
  }
}
