/** `Value`: a shared setting. Any member can update it, and a watch keeps each member's local copy current. */
import { AsyncResource } from 'node:async_hooks'
import { TextDecoder } from 'node:util'
import { CoordinationError, type Call, type ReadResult, type Session } from '@conclave/core'
import { messageOf, show } from '@conclave/core/internal'
import {
  badOption,
  checkCallOptions,
  checkOptions,
  flagOption,
  integerOption,
  warn,
} from '@conclave/runtime'
import { safely } from '../support/application-callbacks.ts'
import { systemClock, type Clock } from '../support/clock.ts'
import { systemEntropy, type Entropy } from '../support/entropy.ts'
import { Feed } from '../support/feed.ts'
import { checkFunction } from '../support/option-checks.ts'
import { inSession, sessionsOf, untilOver, type Sessions } from '../support/calls/sessions.ts'
import { isInOutage, outageEnd } from '../support/calls/storage-outage.ts'
import { asHolder } from '../support/calls/holders.ts'
import { isThenable } from '../support/calls/thenable.ts'
import type { ExactWriter, TextChange } from './exact-writer.ts'
import { followValue, type Following } from './followers.ts'
import { LatestState } from '../support/latest-state.ts'
import { LargeChange, type LargeParts } from './large-change.ts'
import type { ValueZnode } from './large/chunks.ts'
import { LargeReader, type Content, type Reading } from './large/large-reader.ts'
import { chunkBytesBounds, isManifest, maxTextBytes, unset } from './large/manifest.ts'
import { ValueText, type ValueFormat } from './value-text.ts'
import type { Committed, Target, Write } from './update-batches.ts'
import { ValueWriters } from './value-writers.ts'

/** Options of a value. */
export interface ValueOptions<T> extends ValueFormat<T> {
  /** The value as long as nobody has set one. It is not written. */
  readonly initial: T
  /**
   * Receives an error when somebody has written text that is not a valid value, or when a `large` value changes faster
   * than this process can read it. `current` then stays as it was. Default: a warning of the process.
   */
  readonly onInvalid?: ((error: CoordinationError) => void) | undefined
  /**
   * Allows a text of up to 64 MiB. It is compressed and split over znodes if it exceeds `chunkBytes`; then only
   * processes with this option can read or update it. Default: false.
   */
  readonly large?: boolean | undefined
  /** With `large`: the most data in one znode, in bytes, from 1,024 to 1,000,000. Default: 262,144. */
  readonly chunkBytes?: number | undefined
  /** The clock, for tests in virtual time. Default: the machine's. */
  readonly clock?: Clock | undefined
  /** The source of randomness, for deterministic tests. Default: the machine's. */
  readonly entropy?: Entropy | undefined
}

/** The options that `ValueOptions` has. */
export const valueKeys = [
  'initial',
  'parse',
  'format',
  'onInvalid',
  'large',
  'chunkBytes',
  'clock',
  'entropy',
]

const defaultChunkBytes = 256 * 1_024

/** A shared value, stored as text in one znode. A large value is split into chunks below that znode. */
export class Value<T> implements AsyncDisposable {
  readonly #path: string
  readonly #owner: Session | Sessions
  readonly #sessions: Sessions
  readonly #text: ValueText<T>
  readonly #initial: T
  readonly #onInvalid: (error: CoordinationError) => void
  readonly #writers: ValueWriters
  readonly #target: Target
  readonly #context: { readonly clock: Clock; readonly entropy: Entropy }
  readonly #large: LargeParts | undefined
  #current: T
  readonly #latest = new LatestState()
  /** The number of times that `#current` was replaced. */
  #changeCount = 0
  #following: Following | undefined
  /** One listener for each active `changes()` iterator. */
  readonly #listeners = new Set<() => void>()

  /** `path` need not exist. Call `ready()` before you use `current`. */
  constructor(session: Session, path: string, options: ValueOptions<T>)
  /** @internal An `App` passes its session provider. */
  // Only the first signature is public.
  // oxlint-disable-next-line typescript/unified-signatures
  constructor(session: Session | Sessions, path: string, options: ValueOptions<T>)
  constructor(session: Session | Sessions, path: string, options: ValueOptions<T>) {
    checkOptions(options, valueKeys, 'a value')
    const { clock = systemClock, entropy = systemEntropy, onInvalid = warnOfInvalid } = options
    checkFunction(onInvalid, 'the option onInvalid')
    this.#path = path
    this.#owner = session
    this.#sessions = sessionsOf(session, clock, entropy)
    this.#context = { clock, entropy }
    this.#initial = options.initial
    this.#onInvalid = safely('onInvalid', onInvalid)
    this.#writers = ValueWriters.of(session, this.#sessions)
    this.#large = this.#largePartsOf(options)
    this.#target = {
      isLarge: this.#large !== undefined,
      createWrite: (writer, compute) => this.#createWrite(writer, compute),
      onZnode: this.#onZnode,
    }
    this.#text = new ValueText(options, maxTextBytes)
    this.#current = options.initial
  }

  /**
   * The latest valid value that this process knows; `initial` if there is none. Other members' changes arrive here
   * within moments after `ready()`.
   */
  get current(): T {
    const unwritten = this.#writers.unwrittenTextAt(this.#path)
    try {
      return unwritten === undefined ? this.#current : this.#text.parse(unwritten)
    } catch {
      // The text is from an object with another `format`. It is reported once it is written.
      return this.#current
    }
  }

  /** Follows the value from now on. Resolves when `current` has every change that was made before the call. */
  async ready(call?: Call): Promise<void> {
    this.#follow()
    await this.#sessions.during(this.#name, call, (signal) =>
      inSession(this.#sessions, signal, async (session) => {
        const znode = await session.find(this.#path, { read: 'linearizable', signal })
        if (this.#large === undefined) this.#onZnode(znode, session)
        else await this.#large.reader.read(this.#znodeIn(session, signal))
      }),
    )
  }

  /**
   * Replaces the value with `change(current)`, and returns the new value. If another member is faster, calls `change`
   * again with the new value. Each update takes effect once, even if a reply is lost. The concurrent updates of an app run in
   * the order of their calls, through any object of this value, and share a write unless they have a `signal` or `timeoutMs`.
   *
   * Rejects with `BAD_ARGUMENT` if the stored text is not valid, unless `change` has no parameter. It also does so if
   * `parse` would not accept the new value. Rejects with `LIMIT_EXCEEDED` if that value is too large, and with the error of
   * `change` if that throws.
   */
  async update(change: (current: T) => T | Promise<T>, call?: Call): Promise<T> {
    checkFunction(change, `update of value ${this.#path}`)
    checkCallOptions(call)
    const compute = (content: Content): string | PromiseLike<string> =>
      this.#compute(change, content)
    const caller = new AsyncResource('conclave.update')
    const hasOwnEnd = call?.signal !== undefined || call?.timeoutMs !== undefined
    const cancelledWith = hasOwnEnd ? Symbol() : this.#sessions.bindings?.ofWrite()
    const [writers, path, target] = [this.#writers, this.#path, this.#target]
    const text = await writers.track(path, () =>
      this.#sessions.writing(this.#name, call, (signal) =>
        writers.apply(path, { target, compute, caller, signal, cancelledWith }),
      ),
    )
    return this.#text.parse(text)
  }

  /**
   * Yields the current value, and then each new one. A slow consumer skips stale values, but always gets the latest.
   * If the value was created on a session instead of an app, rejects when that session ends.
   */
  changes(options: { readonly signal?: AbortSignal | undefined } = {}): AsyncIterableIterator<T> {
    checkCallOptions(options, ['signal'])
    let deliveredCount = -1
    const take = (): { readonly item: T } | undefined => {
      if (deliveredCount === this.#changeCount) return undefined
      deliveredCount = this.#changeCount
      return { item: this.#current }
    }
    const followChanges = async (ended: AbortSignal, onChange: () => void): Promise<void> => {
      this.#listeners.add(onChange)
      try {
        await this.ready({ signal: ended })
        await untilOver(this.#sessions, ended)
      } finally {
        this.#listeners.delete(onChange)
      }
    }
    return new Feed({ take, follow: followChanges }, options.signal)
  }

  /** Stops following the value: `current` stays as it is. Calling it again has no effect. */
  async close(): Promise<void> {
    await this.#following?.stop()
  }

  /** The same as `close()`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  get #name(): string {
    return `value ${this.#path}`
  }

  #largePartsOf({ large, chunkBytes }: ValueOptions<T>): LargeParts | undefined {
    if (!flagOption(large, 'large')) {
      if (chunkBytes === undefined) return undefined
      throw badOption('chunkBytes', chunkBytes, 'only a large value has chunks; pass large: true')
    }
    return {
      reader: new LargeReader((reading, session) => this.#adopt(reading, session), this.#onInvalid),
      chunkBytes: integerOption(chunkBytes ?? defaultChunkBytes, 'chunkBytes', chunkBytesBounds),
    }
  }

  #znodeIn(session: Session, signal: AbortSignal): ValueZnode {
    return { session, signal, path: this.#path, ...this.#context }
  }

  /** Calls the function of an update, and returns the new text. */
  #compute(change: (current: T) => T | Promise<T>, content: Content): string | PromiseLike<string> {
    const base = this.#baseOf(content, change)
    const changed = asHolder('the function of update()', () => change(base))
    if (!isThenable(changed)) return this.#text.format(changed)
    return Promise.resolve(changed).then((value) => this.#text.format(value))
  }

  /** Returns a write that waits out an outage, and continues in each new session. */
  #createWrite(writer: ExactWriter, compute: (content: Content) => Promise<string>): Write {
    const sessions = this.#sessions
    const change = this.#large
      ? new LargeChange(writer, this.#large, compute)
      : this.#plainChange(writer, compute)
    return {
      isInDoubt: () => change.isInDoubt(),
      run: async (signal) => {
        if (isInOutage(sessions)) await outageEnd(sessions, sessions.clock, signal)
        return inSession<Committed | undefined>(sessions, signal, (session) =>
          change.write(this.#znodeIn(session, signal)),
        )
      },
    }
  }

  #plainChange(
    writer: ExactWriter,
    compute: (content: Content) => Promise<string>,
  ): { isInDoubt(): boolean; write(value: ValueZnode): Promise<Committed> } {
    const change: TextChange = {
      apply: (stored = unset) => {
        const content = plainContentOf(stored)
        if ('text' in content) return compute(content)
        // Do not overwrite a large value that this process cannot read.
        const message = `${this.#name} was not updated: ${messageOf(content.error)}`
        throw new CoordinationError('BAD_OPTION', message, { path: this.#path })
      },
    }
    return {
      isInDoubt: () => change.inDoubt !== undefined,
      write: async ({ session, signal }) => {
        const { znode } = await writer.write(session, change, signal)
        return { znode, session }
      },
    }
  }

  #follow(): void {
    const reader = this.#large?.reader
    this.#following ??=
      reader === undefined
        ? followValue(this.#owner, this.#sessions, this.#path, this.#onZnode)
        : this.#sessions.inEachSession(this.#name, (session, signal) =>
            reader.follow(this.#znodeIn(session, signal)),
          )
  }

  /** Receives each state of the znode. It is a field, because `followValue` holds its listeners weakly. */
  readonly #onZnode = (znode: ReadResult | undefined, session: Session): void => {
    const stored = new TextDecoder().decode(znode?.data)
    this.#adopt(znode && { stat: znode.stat, stored, content: plainContentOf(stored) }, session)
  }

  /** Adopts a state that was read, unless a newer one is known. */
  #adopt(reading: Reading | undefined, session: Session): void {
    let value = this.#initial
    const isNew = this.#latest.advance(reading?.stat, session)
    if (reading !== undefined) {
      if (!isNew) return
      try {
        value = this.#parse(reading.content)
      } catch (error) {
        this.#onInvalid(invalidError(this.#path, reading, error))
        return
      }
    }
    // Do not notify if the value is unset, and `current` is already `initial`.
    if ((reading?.stored ?? unset) === unset && value === this.#current) return
    this.#current = value
    this.#changeCount += 1
    for (const listener of this.#listeners) listener()
  }

  #parse(content: Content): T {
    if ('error' in content) throw content.error
    return content.text === undefined ? this.#initial : this.#text.parse(content.text)
  }

  /** Returns the argument for `change`. Only a function without parameters may replace text that is not valid. */
  #baseOf(content: Content, change: (current: T) => unknown): T {
    try {
      return this.#parse(content)
    } catch (cause) {
      if (change.length === 0) return this.#current
      const message = `${this.#name} was not updated, because its stored text is not valid: ${messageOf(cause)}. Correct the text, or replace it with a function that has no parameter: update(() => value)`
      throw new CoordinationError('BAD_ARGUMENT', message, { path: this.#path, cause })
    }
  }
}

/** Returns what the text of a znode means to a process without the option `large`. */
function plainContentOf(stored: string): Content {
  if (stored === unset) return { text: undefined }
  if (!isManifest(stored)) return { text: stored }
  return { error: new Error('it is a large value, which needs the option large: true') }
}

function invalidError(path: string, { stored, stat }: Reading, cause: unknown): CoordinationError {
  const [what, advice] = isManifest(stored)
    ? ['in chunks', '']
    : [show(stored), '; correct the text']
  const message = `value ${path} is ${what} since version ${String(stat.version)}, which is not valid: ${messageOf(cause)}. The last valid value stays in use${advice}`
  return new CoordinationError('BAD_ARGUMENT', message, { path, cause })
}

function warnOfInvalid(error: CoordinationError): void {
  warn('CONCLAVE_INVALID_VALUE', error.message)
}
