/**
 * Lets the waiting updates of one znode share a write. The update whose turn has come is the *first* of a batch: it runs its
 * function, then those of the updates behind it, each on the text of the one before, and writes the last text.
 *
 * - A call of a batch settles only after the commit, even if its function has thrown: until then its argument may be stale.
 * - The calls of a batch are cancelled together, so no write has the change of a call that has given up.
 * - No call waits for a slow function behind it, which may itself be waiting for that call.
 */
import type { AsyncResource } from 'node:async_hooks'
import { Buffer } from 'node:buffer'
import { CoordinationError, type ReadResult, type Session } from '@conclave/core'
import { messageOf } from '@conclave/core/internal'
import { isThenable } from '../support/calls/thenable.ts'
import { localMsOf, startTimer, type Clock } from '../support/clock.ts'
import { codeOf, isOutcomeUnknown } from '../support/error-codes.ts'
import type { ExactWriter } from './exact-writer.ts'
import type { Content } from './large/large-reader.ts'
import { isManifest } from './large/manifest.ts'
import type { PendingUpdates } from './pending-updates.ts'

/** How long the functions behind the first may take together. Other processes wait for their turn meanwhile. */
const maxGatherMs = 10
/** Bounds a batch whose functions add further updates. */
const maxBatchCount = 1_000
/** A larger text ends its batch. So it is written, and the limit of a znode refuses it as it would without a batch. */
const maxSkippedBytes = 256 * 1_024

/** A `Value` object, as the batches use it. */
export interface Target {
  /** A large value adopts only its own writes, so its updates share none with those of another object. */
  readonly isLarge: boolean
  createWrite(writer: ExactWriter, compute: (content: Content) => Promise<string>): Write
  /** Receives the znode after a write with one of this object's updates. */
  onZnode(znode: ReadResult | undefined, session: Session): void
}

/** One call of `update`. */
export interface Update {
  readonly target: Target
  /** Runs the application's function, and returns the new text. */
  readonly compute: (content: Content) => string | PromiseLike<string>
  /** The async context of the call. */
  readonly caller: AsyncResource
  readonly signal: AbortSignal
  /** Equal for calls that the same events cancel. Only those share a write. */
  readonly cancelledWith: unknown
}

/** An exactly-once write of what its `compute` returns. It computes again only when no earlier attempt can take effect. */
export interface Write {
  /** Returns the znode after the write, unless the value is large. */
  run(signal: AbortSignal): Promise<Committed | undefined>
  /** Returns true if an attempt may have taken effect. */
  isInDoubt(): boolean
}

export interface Committed {
  readonly znode: ReadResult | undefined
  readonly session: Session
}

interface BatchParts {
  readonly writer: ExactWriter
  readonly pending: PendingUpdates
  readonly clock: Clock
}

type Result = { readonly text: string } | { readonly error: unknown }

interface Waiter extends Update {
  /** Set once a shared write with this update was refused. */
  isAlone?: boolean
  /** Set by the batch that has taken it. Resolves with `undefined` if that has had no effect. */
  shared?: Promise<Result | undefined>
  /** A run of its function that a batch has not waited for. */
  late?: { readonly base: string; readonly result: Promise<Result> } | undefined
}

/** An update behind the first, and its result if the batch commits. */
interface Taken {
  readonly waiter: Waiter
  readonly result: Result
  readonly settle: (result: Result | undefined) => void
}

export class UpdateBatches {
  /** The argument of a function behind the first, until that returns or awaits. It may read the value instead, and must then see the updates before it. */
  unwrittenText: string | undefined
  readonly #parts: BatchParts
  /** The updates whose turn has not come, in order. Needs no limit: each entry is a pending call. */
  readonly #waiters = new Set<Waiter>()
  #taken: Taken[] = []

  constructor(parts: BatchParts) {
    this.#parts = parts
  }

  /** Applies the update after all earlier ones, and returns its text. */
  async apply(update: Update): Promise<string> {
    const waiter: Waiter = update
    this.#waiters.add(waiter)
    const result = await this.#parts.writer
      .inTurn(waiter.signal, async () => {
        this.#waiters.delete(waiter)
        return (await waiter.shared) ?? { text: await this.#write(waiter) }
      })
      .catch(async (error: unknown) => {
        this.#waiters.delete(waiter)
        // Only its batch knows whether a cancelled call may take effect.
        return (await waiter.shared) ?? { error }
      })
    return textOf(result)
  }

  /** Writes a batch, and returns the text of its first update. */
  async #write(first: Waiter): Promise<string> {
    let text = ''
    const write = first.target.createWrite(this.#parts.writer, async (content) => {
      this.#settle(() => undefined)
      text = await this.#parts.pending.awaitChange(computeFirst(first, content))
      return first.isAlone === true ? text : this.#gather(first, text)
    })
    try {
      const committed = await write.run(first.signal)
      if (committed !== undefined) this.#announce(committed, first.target)
      this.#settle(({ result }) => result)
      return text
    } catch (error) {
      if (write.isInDoubt() || isOutcomeUnknown(error)) {
        this.#settle(({ result }) => ('text' in result ? { error: inDoubt(error) } : undefined))
        throw error
      }
      // The reason may be any one's text, so each call gets an attempt of its own.
      const wasShared = this.#taken.length > 0
      for (const { waiter } of this.#taken) waiter.isAlone = true
      this.#settle(() => undefined)
      if (!wasShared || first.signal.aborted) throw error
      first.isAlone = true
      return this.#write(first)
    }
  }

  /** Takes the updates behind the first, and returns the text after them. */
  async #gather(first: Waiter, firstText: string): Promise<string> {
    const { clock } = this.#parts
    const untilMs = localMsOf(clock) + maxGatherMs
    let text = firstText
    for (const waiter of this.#waiters) {
      if (!mayShare(first, waiter) || waiter.isAlone === true || waiter.late !== undefined) break
      const leftMs = Math.min(untilMs - localMsOf(clock), maxGatherMs)
      if (leftMs <= 0 || this.#taken.length + 1 >= maxBatchCount) break
      if (first.signal.aborted || !maySkip(text)) break
      this.unwrittenText = text
      const running = resultOf(waiter, { text })
      this.unwrittenText = undefined
      const result = running instanceof Promise ? await within(leftMs, clock, running) : running
      if (result === undefined) {
        waiter.late = { base: text, result: Promise.resolve(running) }
        break
      }
      if (waiter.signal.aborted) break
      const { promise, resolve } = Promise.withResolvers<Result | undefined>()
      waiter.shared = promise
      this.#taken.push({ waiter, result, settle: resolve })
      if ('text' in result) text = result.text
    }
    return text
  }

  /** Lets each object have its update in `current` when the call resolves. */
  #announce({ znode, session }: Committed, writing: Target): void {
    const targets = new Set([writing, ...this.#taken.map(({ waiter }) => waiter.target)])
    for (const target of targets) target.onZnode(znode, session)
  }

  /** Ends the batch. An update without a result waits on. */
  #settle(resultOfTaken: (taken: Taken) => Result | undefined): void {
    for (const taken of this.#taken) taken.settle(resultOfTaken(taken))
    this.#taken = []
  }
}

function mayShare(first: Update, { target, cancelledWith }: Update): boolean {
  const areSmall = !first.target.isLarge && !target.isLarge
  return cancelledWith === first.cancelledWith && (areSmall || target === first.target)
}

/** Returns the text of a batch's first update. A late run of its function counts if it had the same argument. */
function computeFirst(first: Waiter, content: Content): string | PromiseLike<string> {
  const { late } = first
  if (late === undefined) return first.caller.runInAsyncScope(first.compute, undefined, content)
  first.late = undefined
  const isCurrent = 'text' in content && content.text === late.base
  return late.result.then((result) => (isCurrent ? textOf(result) : computeFirst(first, content)))
}

function resultOf({ caller, compute }: Update, content: Content): Result | Promise<Result> {
  try {
    const text = caller.runInAsyncScope(compute, undefined, content)
    if (!isThenable(text)) return { text }
    return Promise.resolve(text).then(
      (awaited) => ({ text: awaited }),
      (error: unknown) => ({ error }),
    )
  } catch (error) {
    return { error }
  }
}

/** Resolves with `undefined` if the result takes longer than `ms`. */
function within(ms: number, clock: Clock, result: Promise<Result>): Promise<Result | undefined> {
  const late = Promise.withResolvers<undefined>()
  const cancel = startTimer(clock, ms, () => late.resolve(undefined))
  return Promise.race([result, late.promise]).finally(cancel)
}

/** Returns true if the next function may get this text without a write. One that looks like a manifest would not be read back as it is. */
function maySkip(text: string): boolean {
  return !isManifest(text) && Buffer.byteLength(text) <= maxSkippedBytes
}

function textOf(result: Result): string {
  if ('error' in result) throw result.error
  return result.text
}

function inDoubt(cause: unknown): CoordinationError {
  const path = cause instanceof CoordinationError ? cause.path : undefined
  const details = { outcome: 'unknown', cause, ...(path !== undefined && { path }) } as const
  return new CoordinationError(codeOf(cause) ?? 'ABORTED', messageOf(cause), details)
}
