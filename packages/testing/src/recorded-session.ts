/**
 * Wraps the session of a test peer, below the test's `ApplicationSession`. Lets virtual time pass while its
 * calls wait, and records calls, results and watch events in the history.
 *
 * The history has no ACLs, quotas, scans and unordered reads. A write that an ACL or quota refuses is recorded as not applied.
 */
import type { Limits, UnorderedReads, StorageTrouble } from '@conclave/core/internal'
import type { Depth, ReadOptions, ReadResult, Scan, SessionId, Watch } from '@conclave/core'
import type { CallResult } from '@conclave/sim'
import {
  attempt,
  type CallAnswers,
  type CheckedWatch,
  type LocalSession,
  type SessionBackend,
  type SessionCall,
  type SessionLife,
} from 'conclave/internal-engine'
import { entryOperations, entryStat, entryValue } from './entry-values.ts'
import { RecordedWatch } from './recorded-watch.ts'
import type { Recorder, RecordedResult } from './recorder.ts'
import type { TestPeer } from './test-peer.ts'
import { TimedLockLine } from './timed-lock-line.ts'
import { TimedScan } from './timed-scan.ts'
import type { VirtualTime } from './virtual-time.ts'

export class RecordedSession implements SessionBackend {
  readonly id: SessionId
  readonly timeoutMs: number
  readonly readOnly: boolean
  readonly limits: Limits
  readonly life: SessionLife
  readonly unordered: UnorderedReads
  readonly runsBatches = true
  readonly locks: TimedLockLine
  /** The wrapped session and its peer, for `TestEnsemble`. */
  readonly local: LocalSession
  readonly host: TestPeer
  readonly #time: VirtualTime
  readonly #recorder: Recorder
  #watchCount = 0

  constructor(local: LocalSession, host: TestPeer, time: VirtualTime, recorder: Recorder) {
    this.id = local.id
    this.timeoutMs = local.timeoutMs
    this.readOnly = local.readOnly
    this.limits = local.limits
    this.life = local.life
    this.unordered = {
      known: (path) => local.unordered.known(path),
      find: (...read) => time.whileAwaited(null, local.unordered.find(...read)),
    }
    this.locks = new TimedLockLine(local.locks, time, local.id)
    this.local = local
    this.host = host
    this.#time = time
    this.#recorder = recorder
  }

  get commonVersion(): number | undefined {
    return this.local.commonVersion
  }

  get storageTrouble(): StorageTrouble | undefined {
    return this.local.storageTrouble
  }

  /** Returns true if the session belongs to the ensemble with this recorder. */
  isIn(recorder: Recorder): boolean {
    return this.#recorder === recorder
  }

  /** Bypasses the read cache, so that every `get` is recorded. */
  known(): undefined {
    return undefined
  }

  peek(path: string): ReadResult | undefined {
    return this.local.peek(path)
  }

  perform<C extends SessionCall>(
    call: C,
    options: ReadOptions | undefined,
  ): Promise<CallAnswers[C['type']]> {
    const answered = attempt(() => this.local.perform(call, options))
    const type: C['type'] = call.type
    const resultOf: ResultOf<C['type']> | undefined = results[type]
    const recorded = entryOperations(call, options).map((operation, at) =>
      this.#recorder.call(
        this.id,
        operation,
        answered,
        (answer) => resultOf?.(answer, at) ?? { result: null },
      ),
    )
    if (call.type === 'batch')
      this.#recorder.batch(this.local, call.path, answered as Promise<ReadResult>)
    const what = `${type}${'path' in call ? ` ${call.path}` : ''} of session ${this.id}`
    const settled = Promise.all(recorded).then(() => answered)
    return this.#time.whileAwaited(what, settled, options)
  }

  scan(path: string, depth: Depth, options: ReadOptions): Scan {
    const scan = this.local.scan(path, depth, options)
    return new TimedScan(scan, this.#time, `scan ${path} of session ${this.id}`, options)
  }

  watch(path: string, options: CheckedWatch): Watch {
    this.#watchCount += 1
    const number = this.#watchCount
    return new RecordedWatch(this.local.watch(path, options), this.#time, (change) => {
      this.#recorder.change(this.id, number, path, options.depth, change)
    })
  }
}

/** Returns the part of an answer that the history keeps; for `findAll`, of the znode at index `at`. */
type ResultOf<Type extends keyof CallAnswers> = (
  answer: CallAnswers[Type],
  at: number,
) => RecordedResult

/** Calls of other types are recorded without a result. */
const results: { readonly [Type in keyof CallAnswers]?: ResultOf<Type> } = {
  get: resultOfRead,
  find: resultOfRead,
  findAll: (found, at) => resultOfRead(found[at]),
  exists: (stat) => ({ result: stat === undefined ? null : { stat: entryStat(stat) } }),
  children: (names) => ({ result: { names: [...names] } }),
  create: ({ path, stat }) => ({ result: { path, stat: entryStat(stat) }, zxid: stat.czxid }),
  set: (stat) => ({ result: { stat: entryStat(stat) }, zxid: stat.mzxid }),
  transaction: ({ zxid, results }) => ({
    result: {
      results: results.map((one): CallResult => ({
        ...('path' in one ? { path: one.path } : {}),
        ...('stat' in one ? { stat: entryStat(one.stat) } : {}),
      })),
    },
    zxid,
  }),
  sync: (zxid) => ({ result: null, zxid }),
}

function resultOfRead(reading: ReadResult | undefined): RecordedResult {
  if (reading === undefined) return { result: null }
  return { result: { value: entryValue(reading.data), stat: entryStat(reading.stat) } }
}
