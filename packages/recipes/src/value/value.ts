/** A setting that all members share: everyone can change it, and everyone has the latest one at hand. */
import { TextDecoder } from 'node:util'
import { emitWarning } from 'node:process'
import { CoordinationError, type Call, type ReadResult, type Session } from '@conclave/core'
import { messageOf, show } from '@conclave/core/internal'
import { checkCall } from '@conclave/runtime'
import { safely } from '../application-callbacks.ts'
import { systemClock, type Clock } from '../clock.ts'
import { systemEntropy, type Entropy } from '../entropy.ts'
import { Feed } from '../feed.ts'
import { checkFunction, checkOptions } from '../option-checks.ts'
import { inSession, sessionsOf, untilOver, type Sessions } from '../sessions.ts'
import { ZnodeView } from '../znode-view.ts'
import { ExactWriter, type TextChange } from './exact-writer.ts'
import { ValueText, type ValueFormat } from './value-text.ts'

/** Options of a value. */
export interface ValueOptions<T> extends ValueFormat<T> {
  /** The value as long as nobody has set one. It is not written. */
  readonly initial: T
  /**
   * Receives an error when somebody has written a text that is no valid value. `current` then stays as it was. Default:
   * a warning of the process.
   */
  readonly onInvalid?: ((error: CoordinationError) => void) | undefined
  /** The clock, for tests in virtual time. Default: the machine's. */
  readonly clock?: Clock | undefined
  /** The source of randomness, for deterministic tests. Default: the machine's. */
  readonly entropy?: Entropy | undefined
}

const optionKeys = ['initial', 'parse', 'format', 'onInvalid', 'clock', 'entropy']

/** The value in one znode, as text. */
export class Value<T> implements AsyncDisposable {
  readonly #path: string
  readonly #sessions: Sessions
  readonly #text: ValueText<T>
  readonly #initial: T
  readonly #onInvalid: (error: CoordinationError) => void
  readonly #writer: ExactWriter
  #current: T
  /** The zxid that set the text of `#current`. */
  #currentAt = 0
  /** The number of times that `#current` was replaced. */
  #changeCount = 0
  #following: { stop(): Promise<void> } | undefined
  /** Each loop over `changes()` waits with one of these. */
  readonly #listeners = new Set<() => void>()

  /** `path` need not exist. Call `ready()` before you use `current`. */
  constructor(session: Session, path: string, options: ValueOptions<T>)
  /** @internal `join` passes all its sessions. */
  // Only the first signature is public.
  // oxlint-disable-next-line typescript/unified-signatures
  constructor(session: Session | Sessions, path: string, options: ValueOptions<T>)
  constructor(session: Session | Sessions, path: string, options: ValueOptions<T>) {
    checkOptions(options, optionKeys, 'a value')
    const { clock = systemClock, entropy = systemEntropy, onInvalid = warn } = options
    checkFunction(onInvalid, 'the option onInvalid')
    this.#path = path
    this.#sessions = sessionsOf(session, clock, entropy)
    this.#text = new ValueText(options)
    this.#initial = options.initial
    this.#onInvalid = safely('onInvalid', onInvalid)
    this.#writer = new ExactWriter(path, clock, entropy)
    this.#current = options.initial
  }

  /**
   * The latest valid value that this process knows; `initial` if there is none. Other members' changes arrive here
   * within moments after `ready()`.
   */
  get current(): T {
    return this.#current
  }

  /** Follows the value from now on. Resolves when `current` has every change that was made before the call. */
  async ready(call?: Call): Promise<void> {
    this.#follow()
    await this.#sessions.during(this.#name, call, (signal) =>
      inSession(this.#sessions, signal, async (session) => {
        this.#take(await session.find(this.#path, { read: 'linearizable', signal }))
      }),
    )
  }

  /**
   * Replaces the value by what `change` returns for the present one, and returns that. If another member is faster,
   * calls `change` again with the new value. Each update takes effect once, also if a reply is lost.
   *
   * If the present text is not valid, `change` gets the last valid value. Rejects with `BAD_ARGUMENT` if `parse` would
   * not accept the new one, and with the error of `change`.
   */
  async update(change: (current: T) => T | Promise<T>, call?: Call): Promise<T> {
    checkFunction(change, `update of value ${this.#path}`)
    const apply = async (text: string | undefined): Promise<string> => {
      return this.#text.format(await change(this.#valueOf(text)))
    }
    const textChange: TextChange = { apply }
    const { text, znode } = await this.#sessions.during(this.#name, call, (signal) =>
      this.#writer.inTurn(signal, () =>
        inSession(this.#sessions, signal, (session) =>
          this.#writer.write(session, textChange, signal),
        ),
      ),
    )
    this.#take(znode)
    return this.#text.parse(text)
  }

  /**
   * Returns the present value, and then each new one. A slow loop misses values that are out of date already, and never
   * the latest. Rejects when the session ends, unless it belongs to `join`.
   */
  changes(options: { readonly signal?: AbortSignal | undefined } = {}): AsyncIterableIterator<T> {
    checkOptions(options, ['signal'], `changes of ${this.#name}`)
    checkCall(options)
    let toldCount = -1
    const take = (): { readonly item: T } | undefined => {
      if (toldCount === this.#changeCount) return undefined
      toldCount = this.#changeCount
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

  #follow(): void {
    this.#following ??= this.#sessions.eachSession(this.#name, async (session, signal) => {
      const view = new ZnodeView(session, this.#path, 'node')
      await view.follow(signal, () => this.#take(view.znodes.get(this.#path)))
    })
  }

  /** Takes over what a session has read, unless this process knows something newer. */
  #take(znode: Pick<ReadResult, 'data' | 'stat'> | undefined): void {
    if (znode !== undefined && znode.stat.mzxid <= this.#currentAt) return
    let value = this.#initial
    if (znode !== undefined) {
      this.#currentAt = znode.stat.mzxid
      try {
        value = this.#text.parse(new TextDecoder().decode(znode.data))
      } catch (error) {
        this.#onInvalid(invalidError(this.#path, znode, error))
        return
      }
    }
    if (znode === undefined && value === this.#current) return
    this.#current = value
    this.#changeCount += 1
    for (const listener of this.#listeners) listener()
  }

  #valueOf(text: string | undefined): T {
    if (text === undefined) return this.#initial
    try {
      return this.#text.parse(text)
    } catch {
      return this.#current
    }
  }
}

function invalidError(path: string, { data, stat }: ReadResult, cause: unknown): CoordinationError {
  const text = show(new TextDecoder().decode(data))
  const message = `value ${path} is ${text} since version ${String(stat.version)}, which is not valid: ${messageOf(cause)}. The last valid value stays in use; correct the text`
  return new CoordinationError('BAD_ARGUMENT', message, { path, cause })
}

function warn(error: CoordinationError): void {
  emitWarning(error.message, 'ConclaveWarning')
}
