/**
 * Implements `getOrSet` for both kinds of map. Each call reads the key itself, and after a miss it shares a load of its
 * process, or begins one. load.ts has what a load does.
 *
 * Invariant: no call gets a value that was loaded before a write of its key that had ended when the call began. So it shares a
 * load only if the loader was called after that moment, or if the call has found that load's reservation intact.
 */
import { CoordinationError, type Call } from '@conclave/core'
import { messageOf } from '@conclave/core/internal'
import { link, orAborted, type LinkedSignal } from '../../support/abort-signals.ts'
import type { TimedCall } from '../../support/calls/call-timeouts.ts'
import { Deadline } from '../../support/calls/deadline.ts'
import { unpackValue } from '../../support/encoding/message-pack.ts'
import { codeOf, isEnding } from '../../support/error-codes.ts'
import { checkFunction } from '../../support/option-checks.ts'
import { localWaitMs } from '../../table/contact.ts'
import { checkKey } from '../../table/layout.ts'
import { Miss } from '../../table/reservation.ts'
import type { Table } from '../../table/table.ts'
import { brief, Load, readAgain, type LoadCall, type LoadTarget, type Outcome } from './load.ts'

/**
 * After this many loads of others that have stored nothing, a call stops waiting for other processes, which could keep the key
 * forever. After one more, it calls its own loader.
 */
const maxWaitCount = 3
/** The limit of a read while the ensemble is known to be silent. */
const doubtful: TimedCall = { timeoutMs: 50 }

const loadsByTable = new WeakMap<Table, Loads>()

/** `options` and `ttlMs` are checked already. Throws if the key or the loader is invalid. */
export function getOrSet(
  target: LoadTarget,
  key: string,
  loader: () => unknown,
  ttlMs: number | undefined,
  options: Call | undefined,
): Promise<unknown> {
  checkKey(key, target.name)
  if (typeof loader !== 'function') checkFunction(loader, `getOrSet of ${target.name}`)
  const known = options?.signal?.aborted === true ? undefined : target.known(key)
  if (known !== undefined) return Promise.resolve(known)
  const { signal, timeoutMs } = options ?? {}
  const what = `getOrSet of ${target.name}`
  const table = target.table()
  const loads = loadsByTable.getOrInsertComputed(table, () => new Loads(table))
  const waitMs = localWaitMs(timeoutMs)
  const limits = waitMs < localWaitMs() ? { timeoutMs: waitMs } : brief
  const call = { what, target, key, loader, ttlMs, timeoutMs, limits, onRefused: loads.onRefused }
  if (signal === undefined && timeoutMs === undefined) return loads.find(call)
  return new Deadline(options, table.reader.context.clock, what).during((ended) =>
    loads.find(call, ended),
  )
}

/** The loads of one map in one app. */
class Loads {
  readonly #table: Table
  /** The latest load of each key. The calls of the application bound their number. */
  readonly #byKey = new Map<string, Load>()
  #lastSerial = 0
  #reportedCode: string | undefined

  constructor(table: Table) {
    this.#table = table
  }

  /** Reports each kind of refusal once. An outage has its own reports. */
  readonly onRefused = (cause: unknown): void => {
    const { name, context, layout } = this.#table.reader
    const code = codeOf(cause) ?? 'ABORTED'
    const isExpected = code === 'TIMEOUT' || isEnding(cause) || context.sessions.closing.aborted
    if (isExpected || code === this.#reportedCode) return
    this.#reportedCode = code
    const message = `getOrSet of ${name} returns values that it cannot store, so each call loads again: ${messageOf(layout.redact(cause))}`
    context.sessions.onError(new CoordinationError(code, message), name)
  }

  async find(call: LoadCall, signal?: LinkedSignal): Promise<unknown> {
    const { contact, sessions } = this.#table.reader.context
    const [serialBefore, wasClosed] = [this.#lastSerial, sessions.drained.aborted]
    let hasSeenFailure = false
    for (let waitCount = 0; ; waitCount += 1) {
      let found: unknown
      try {
        const reading = call.target.read(call.key, contact.isLost ? doubtful : call.limits)
        found = await (signal ? orAborted(reading, signal) : reading)
      } catch (error) {
        signal?.throwIfAborted()
        if (codeOf(error) === 'TIMEOUT') contact.onLost()
        else if (wasClosed || !isEnding(error)) throw error
      }
      if (found !== undefined && !(found instanceof Miss)) return found
      signal ??= link()
      const miss = waitCount < maxWaitCount ? found : undefined
      // Loads that keep being aborted would otherwise run one after the other, once for each call.
      const loading =
        waitCount > maxWaitCount
          ? new Load(call, undefined).run(undefined, this.#nextSerial, signal)
          : this.#load(call, miss, serialBefore, signal)
      const outcome = await orAborted(loading, signal)
      if (outcome === readAgain) continue
      if ('error' in outcome) {
        // Any error can be the reason of its owner's signal. So only a second failure counts as that of the source.
        if (hasSeenFailure) throw outcome.error
        hasSeenFailure = true
        continue
      }
      // Each call gets its own copy, as from `get`.
      const value = outcome.bytes && unpackValue(outcome.bytes)
      // A call that has its value returns it, even if its time runs out now.
      await orAborted(outcome.stored, signal).catch(() => undefined)
      return value
    }
  }

  /** Shares the current load of the key, or begins one. Without `miss`, the call neither waits for another process nor stores. */
  #load(
    call: LoadCall,
    miss: Miss | undefined,
    serialBefore: number,
    signal: LinkedSignal,
  ): Promise<Outcome> {
    const { what, target, key } = call
    if (Load.isCalledBy(target.table(), key)) {
      const message = `${what} was called by the loader of the same key, and would wait for itself: let the loader return the value`
      throw new CoordinationError('BAD_ARGUMENT', message)
    }
    const current = this.#byKey.get(key)
    if (current !== undefined && mayShare(current, miss, serialBefore)) return current.shared
    const load = new Load(call, miss)
    this.#byKey.set(key, load)
    load.over.onRelease(() => this.#byKey.get(key) === load && this.#byKey.delete(key))
    return load.run(current, this.#nextSerial, signal)
  }

  readonly #nextSerial = (): number => (this.#lastSerial += 1)
}

function mayShare(load: Load, miss: Miss | undefined, serialBefore: number): boolean {
  const { serial, token } = load
  if (serial === undefined) return miss !== undefined || !load.mayWait
  return serial > serialBefore || (token !== undefined && token === miss?.reservation?.token)
}
