/**
 * The `Session` that applications hold. It checks the arguments of every call, then leaves the work to its backend:
 * a `LocalSession` or a `RemoteSession`. What each call promises is documented at `Session`.
 */
import {
  CoordinationError,
  isZxid,
  show,
  type Limits,
  type UnorderedReads,
  type Zxid,
  type StorageTrouble,
} from '@conclave/core/internal'
import type {
  AclLine,
  Bytes,
  Call,
  CreateOptions,
  DeleteOptions,
  QuotaLimits,
  QuotaReading,
  ReadOptions,
  ReadResult,
  SavedOptions,
  Scan,
  ScanOptions,
  Session,
  SessionId,
  SessionState,
  SetAclOptions,
  SetOptions,
  Stat,
  Transaction,
  Watch,
  WatchOptions,
} from '@conclave/core'
import { badOption, callKeys, checkCallOptions, withCaller } from '@conclave/runtime'
import { checkPath, checkPaths, checkRead, depthOf, scanKeys } from '../options/call-arguments.ts'
import { checkWatch } from '../options/watch-options.ts'
import {
  batchRequestOf,
  createRequestOf,
  deleteRequestOf,
  setAclRequestOf,
  setRequestOf,
  transactionOf,
} from '../options/write-arguments.ts'
import { attempt } from './attempt.ts'
import type { CallAnswers, SessionBackend, SessionCall } from './session-backend.ts'
import type { SessionEvents } from './session-life.ts'
import { SessionTransaction } from './session-transaction.ts'
import { endedWatch } from './session-watch.ts'

type StateListener = (...args: SessionEvents['state']) => void

const savedKeys = [...callKeys, 'upTo', 'onWait']

export class ApplicationSession implements Session {
  readonly id: SessionId
  readonly #backend: SessionBackend

  constructor(backend: SessionBackend) {
    this.id = backend.id
    this.#backend = backend
  }

  /** For the ensemble of `conclave/testing`, which must know its own sessions. */
  get backend(): SessionBackend {
    return this.#backend
  }

  get unordered(): UnorderedReads | undefined {
    return this.#backend.unordered
  }

  get runsBatches(): boolean {
    return this.#backend.runsBatches
  }

  get locks(): SessionBackend['locks'] {
    return this.#backend.locks
  }

  get timeoutMs(): number {
    return this.#backend.timeoutMs
  }

  get readOnly(): boolean {
    return this.#backend.readOnly
  }

  get state(): SessionState {
    return this.#backend.life.state
  }

  get commonVersion(): number | undefined {
    return this.#backend.commonVersion
  }

  learnCommonVersion(): Promise<void> | undefined {
    return this.#backend.learnCommonVersion?.()
  }

  get storageTrouble(): StorageTrouble | undefined {
    return this.#backend.storageTrouble
  }

  get alive(): AbortSignal {
    return this.#backend.life.alive
  }

  certain(): AbortSignal {
    return this.#backend.life.certain()
  }

  keepOpen(): () => void {
    return this.#backend.life.keepOpen()
  }

  create(
    path: string,
    data?: Bytes,
    options?: CreateOptions,
  ): Promise<{ readonly path: string; readonly stat: Stat }> {
    return traced(() =>
      this.#backend.perform(createRequestOf(path, data, options, this.#limits), options),
    )
  }

  set(path: string, data: Bytes, options?: SetOptions): Promise<Stat> {
    return traced(() =>
      this.#backend.perform(setRequestOf(path, data, options, this.#limits), options),
    )
  }

  delete(path: string, options?: DeleteOptions): Promise<void> {
    return traced(() =>
      this.#backend.perform(deleteRequestOf(path, options, this.#limits), options),
    )
  }

  setAcl(path: string, acl: readonly AclLine[], options?: SetAclOptions): Promise<Stat> {
    return traced(() =>
      this.#backend.perform(setAclRequestOf(path, acl, options, this.#limits), options),
    )
  }

  batch(path: string, data: Uint8Array, options?: CreateOptions): Promise<ReadResult> {
    return attempt(() => this.#backend.perform(batchRequestOf(path, data, options?.acl), options))
  }

  txn(): Transaction {
    return new SessionTransaction(this.#limits, (operations, options) =>
      this.#call(() => transactionOf(operations), options),
    )
  }

  get(path: string, options?: ReadOptions): Promise<ReadResult> {
    return this.#known(path, options) ?? this.#read({ type: 'get', path }, options)
  }

  find(path: string, options?: ReadOptions): Promise<ReadResult | undefined> {
    return this.#known(path, options) ?? this.#read({ type: 'find', path }, options)
  }

  findAll(
    paths: readonly string[],
    options?: ReadOptions,
  ): Promise<readonly (ReadResult | undefined)[]> {
    return traced(() => {
      const checked = checkPaths(paths, this.#limits)
      return this.#read({ type: 'findAll', path: checked[0] ?? '/', paths: checked }, options)
    })
  }

  exists(path: string, options?: ReadOptions): Promise<Stat | undefined> {
    return this.#read({ type: 'exists', path }, options)
  }

  children(path: string, options?: ReadOptions): Promise<string[]> {
    return this.#read({ type: 'children', path }, options)
  }

  countDescendants(path: string, options?: ReadOptions): Promise<number> {
    return this.#read({ type: 'countDescendants', path }, options)
  }

  getAcl(
    path: string,
    options?: ReadOptions,
  ): Promise<{ readonly acl: readonly AclLine[]; readonly stat: Stat }> {
    return this.#read({ type: 'getAcl', path }, options)
  }

  getQuota(path: string, options?: ReadOptions): Promise<QuotaReading | undefined> {
    return this.#read({ type: 'getQuota', path }, options)
  }

  ephemerals(path = '/', options?: ReadOptions): Promise<string[]> {
    return this.#read({ type: 'ephemerals', path }, options)
  }

  scan(path: string, options?: ScanOptions): Scan {
    // Copy by name: a rest pattern would drop an inherited getter, such as the `signal` of a lock's owner.
    const { depth, read, signal, timeoutMs }: ScanOptions = checkCallOptions(options, scanKeys)
    const call = { read, signal, timeoutMs }
    checkRead(path, call, this.#limits)
    return this.#backend.scan(path, depthOf(depth) ?? 'children', call)
  }

  peek(path: string): ReadResult | undefined {
    const { life } = this.#backend
    if (life.isOver) throw life.errorFor(`peek ${show(path)}`)
    return this.#backend.peek(path)
  }

  watch(path: string, options?: WatchOptions): Watch {
    const { life, limits } = this.#backend
    const checked = checkWatch(path, options, limits)
    if (checked.signal?.aborted === true) return endedWatch()
    if (life.isOver) return endedWatch(life.errorFor(`watch ${path}`))
    return this.#backend.watch(path, checked)
  }

  authenticate(scheme: string, proof: Bytes, call?: Call): Promise<void> {
    return this.#call(() => ({ type: 'authenticate', scheme, proof }), call)
  }

  setQuota(path: string, limits: QuotaLimits, call?: Call): Promise<void> {
    return this.#call(() => {
      checkPath(path, this.#limits)
      return { type: 'setQuota', path, limits }
    }, call)
  }

  sync(call?: Call): Promise<Zxid> {
    return this.#call(() => ({ type: 'sync' }), call)
  }

  reached(zxid: Zxid, call?: Call): Promise<void> {
    return this.#call(() => {
      if (isZxid(zxid)) return { type: 'reached', zxid }
      const message = `the zxid is ${show(zxid)}: expected one that a stat or a commit told`
      throw new CoordinationError('BAD_ARGUMENT', message)
    }, call)
  }

  saved(options?: SavedOptions): Promise<void> {
    return traced(() => {
      const { upTo, onWait }: SavedOptions = checkCallOptions(options, savedKeys)
      if (upTo !== undefined && !isZxid(upTo))
        throw badOption('upTo', upTo, 'expected the zxid of a stat or a commit')
      if (onWait !== undefined && typeof onWait !== 'function')
        throw badOption('onWait', onWait, 'expected a function')
      return this.#backend.perform({ type: 'saved', upTo, onWait }, options)
    })
  }

  close(call?: Call): Promise<void> {
    // Not traced: every call returns the same promise.
    return attempt(() => {
      const checked: Call = checkCallOptions(call)
      return this.#backend.perform({ type: 'close-session' }, checked)
    })
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  on(event: 'state', listener: StateListener): this {
    this.#backend.life.events.on(event, listener)
    return this
  }

  once(event: 'state', listener: StateListener): this {
    this.#backend.life.events.once(event, listener)
    return this
  }

  off(event: 'state', listener: StateListener): this {
    this.#backend.life.events.off(event, listener)
    return this
  }

  get #limits(): Limits {
    return this.#backend.limits
  }

  /** The fast path of `get` and `find`. A znode that the backend knows has a valid path, so no validation is needed. */
  #known(path: string, options: ReadOptions | undefined): Promise<ReadResult> | undefined {
    const known = options === undefined ? this.#backend.known(path) : undefined
    return known && Promise.resolve(known)
  }

  #read<Read extends SessionCall & { readonly path: string }>(
    read: Read,
    options: ReadOptions | undefined,
  ): Promise<CallAnswers[Read['type']]> {
    return traced(() => {
      checkRead(read.path, options, this.#limits)
      return this.#backend.perform(read, options)
    })
  }

  /** Performs a call that has no options but a signal and a timeout. */
  #call<C extends SessionCall>(
    checked: () => C,
    options: Call | undefined,
  ): Promise<CallAnswers[C['type']]> {
    return traced(() => {
      checkCallOptions(options, callKeys)
      return this.#backend.perform(checked(), options)
    })
  }
}

/** Runs a call, turns a throw into a rejection, and adds the caller to the error's stack trace. */
function traced<T>(begin: () => Promise<T>): Promise<T> {
  return withCaller(attempt(begin))
}
