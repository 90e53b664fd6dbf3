/**
 * The writes of a remote session. ZooKeeper has no request that creates missing parents or deletes a subtree. These
 * calls read first and then send one transaction, so they take effect at one zxid or not at all. They retry if another
 * session has changed the znodes in between.
 */
import {
  ancestorsOf,
  anyVersion,
  childPath,
  CoordinationError,
  InvariantError,
  type CreateOperation,
  type Limits,
  type Operation,
  type TreeRequest,
  type Zxid,
} from '@conclave/core/internal'
import type { Call, ReadResult, Stat, TransactionResult } from '@conclave/core'
import { freeBuffer } from '@conclave/runtime'
import {
  batchRequest,
  childrenRequest,
  createRequest,
  deleteRequest,
  existsRequest,
  multiRequest,
  setAclRequest,
  setRequest,
  wireErrors,
  type Chroot,
  type ClientRequest,
  type CreatedZnode,
  type MultiOutcome,
  type MultiPartOutcome,
} from '@conclave/zookeeper'
import { describeWrite } from '../refusals.ts'
import { attempt } from '../attempt.ts'
import type { CallAnswers } from '../session-backend.ts'
import type { RemoteCalls, Reply } from './remote-calls.ts'
import { noAnswer, readRefusal, writeRefusal } from './remote-errors.ts'

/** From this size on, a batch's buffer is freed with its answer. Under load, those would be a fifth of the thread's dead buffers. */
const minFreedBytes = 8 * 1024

type Write = Exclude<TreeRequest, { readonly type: 'close-session' }>
type Request<Type> = Extract<TreeRequest, { readonly type: Type }>
type Committing = MultiOutcome & { readonly type: 'committed' }
type Creating = MultiPartOutcome & { readonly type: 'create' }

/** Maximum number of attempts if others keep changing the znodes. */
const maxAttempts = 16
/** The maximum number of `children` requests in flight during a recursive delete. */
const listsAtATime = 256

export class RemoteWrites {
  readonly limits: Limits
  readonly #calls: RemoteCalls
  readonly #chroot: Chroot

  constructor(calls: RemoteCalls, chroot: Chroot) {
    this.limits = calls.limits
    this.#calls = calls
    this.#chroot = chroot
  }

  perform(request: Write, call: Call | undefined): Promise<unknown> {
    switch (request.type) {
      case 'create':
        return this.#create(request, call)
      case 'set':
        return this.#set(request, call)
      case 'set-acl':
        return this.#setAcl(request, call)
      case 'delete':
        return this.#delete(request, call)
      case 'transaction':
        return this.#commit(request, call)
      case 'batch':
        return this.#batch(request, call)
    }
  }

  async #batch(request: Request<'batch'>, call: Call | undefined): Promise<ReadResult> {
    const { path, data, acl } = request
    const frame = batchRequest(this.#chroot.whole(path), data, acl)
    const results = await this.#sendOrThrow(frame, request, call)
    if (results === undefined) throw noAnswer('lost', describeWrite(request), true, path)
    // The data is the session's own copy, and only its frame was sent. A smaller one shares a slab.
    if (data.length >= minFreedBytes && data.length === data.buffer.byteLength)
      freeBuffer(data.buffer)
    return results
  }

  async #create(request: Request<'create'>, call: Call | undefined): Promise<CreatedZnode> {
    refuseSequentialContainer(request)
    const whole = this.#withChroot(request)
    const created = request.parents
      ? await this.#createWithParents(whole, request, call)
      : await this.#sendOrThrow(createRequest(whole), request, call)
    return { path: this.#withoutChroot(created.path), stat: created.stat }
  }

  #set(request: Request<'set'>, call: Call | undefined): Promise<Stat> {
    const { path, data, version } = request
    return this.#sendOrThrow(setRequest(this.#chroot.whole(path), data, version), request, call)
  }

  #setAcl(request: Request<'set-acl'>, call: Call | undefined): Promise<Stat> {
    const { path, acl, version } = request
    return this.#sendOrThrow(setAclRequest(this.#chroot.whole(path), acl, version), request, call)
  }

  async #delete(request: Request<'delete'>, call: Call | undefined): Promise<void> {
    const path = this.#chroot.whole(request.path)
    if (request.recursive) await this.#deleteSubtree(path, request, call)
    else await this.#sendOrThrow(deleteRequest(path, request.version), request, call)
  }

  async #commit(
    request: Request<'transaction'>,
    call: Call | undefined,
  ): Promise<CallAnswers['transaction']> {
    for (const operation of request.operations) {
      if (operation.type === 'create') refuseSequentialContainer(operation)
    }
    const whole = request.operations.map((operation) => this.#withChroot(operation))
    const outcome = await this.#sendOrThrow(multiRequest(whole), request, call)
    if (outcome.type === 'refused') {
      const { index, error } = outcome
      this.#calls.noteRefusal(error)
      throw writeRefusal(error, request, request.operations[index]?.path ?? '/', index)
    }
    const { zxid, results } = outcome
    const own = ({ path, stat }: CreatedZnode): TransactionResult => {
      return { type: 'create', path: this.#withoutChroot(path), stat }
    }
    if (results.every(isComplete)) {
      return { zxid, results: results.map((one) => (one.type === 'create' ? own(one) : one)) }
    }
    const completed = results.map(async (one) =>
      one.type === 'create' ? own(await this.#withStat(one, zxid, request, () => call)) : one,
    )
    return { zxid, results: await Promise.all(completed) }
  }

  /** Sends one request and returns its result. Throws if the server refuses it. */
  async #sendOrThrow<T>(
    frame: ClientRequest<T>,
    request: TreeRequest,
    call: Call | undefined,
  ): Promise<T> {
    const reply = await this.#send(frame, request, call)
    if (reply.type === 'done') return reply.value
    throw writeRefusal(reply.error, request, 'path' in request ? request.path : '/')
  }

  #send<T>(
    frame: ClientRequest<T>,
    request: TreeRequest,
    call: Call | undefined,
  ): Promise<Reply<T>> {
    const what = describeWrite(request)
    return this.#calls.ask(frame, 'path' in request ? { what, path: request.path } : { what }, call)
  }

  /**
   * Tries a plain create. If the parent is missing, creates the missing ancestors and the znode in one transaction.
   * Starts again if another session has created or deleted an ancestor in between. `whole` includes the chroot.
   */
  async #createWithParents(
    whole: CreateOperation,
    request: Request<'create'>,
    call: Call | undefined,
  ): Promise<CreatedZnode> {
    const remaining = this.#calls.remainingLimits(call, describeWrite(request))
    const isRace = (error: number, index: number, last: number): boolean =>
      error === wireErrors.noNode || (error === wireErrors.nodeExists && index < last)
    for (let attempt = 1; attempt <= maxAttempts; attempt += 1) {
      const reply = await this.#send(createRequest(whole), request, remaining())
      if (reply.type === 'done') return reply.value
      if (reply.error !== wireErrors.noNode) throw writeRefusal(reply.error, request, request.path)
      const missing = await this.#missingAncestors(whole.path, request, remaining)
      const ancestors = missing.map((path): CreateOperation => {
        return { ...whole, path, data: null, mode: 'persistent', sequential: false }
      })
      const outcome = await this.#multi([...ancestors, whole], request, remaining)
      if (outcome.type === 'committed') {
        return this.#withStat(lastCreated(outcome), outcome.zxid, request, remaining)
      }
      const { index, error } = outcome
      this.#calls.noteRefusal(error)
      const at = ancestors[index]?.path ?? whole.path
      if (!isRace(error, index, ancestors.length))
        throw writeRefusal(error, request, this.#withoutChroot(at))
    }
    throw tooManyConflicts(describeWrite(request), request.path)
  }

  /**
   * Returns a created znode with its stat. Some servers do not send the stat, so it is read; if that fails, the
   * known part is returned, because the znode was created in any case.
   */
  async #withStat(
    { path, stat }: Creating,
    zxid: Zxid,
    request: TreeRequest,
    callFor: () => Call | undefined,
  ): Promise<CreatedZnode> {
    if (stat !== undefined) return { path, stat }
    const asked = attempt(() => this.#send(existsRequest(path), request, callFor()))
    const found = await asked.catch(() => undefined)
    const isSameZnode = found?.type === 'done' && found.value.czxid === zxid
    return { path, stat: isSameZnode ? found.value : statAt(zxid) }
  }

  /** Returns the missing ancestors, the highest first. */
  async #missingAncestors(
    path: string,
    request: Request<'create'>,
    remaining: () => Call,
  ): Promise<string[]> {
    const ancestors = ancestorsOf(path).slice(1)
    const call = remaining()
    const replies = await Promise.all(
      ancestors.map((one) => this.#send(existsRequest(one), request, call)),
    )
    return ancestors.filter((_path, index) => {
      const reply = replies[index]
      return reply?.type === 'refused' && reply.error === wireErrors.noNode
    })
  }

  /**
   * Tries a plain delete. If the znode has children, lists its descendants and deletes all in one transaction. Starts
   * again if another session has created or deleted a descendant in between.
   */
  async #deleteSubtree(
    path: string,
    request: Request<'delete'>,
    call: Call | undefined,
  ): Promise<void> {
    const remaining = this.#calls.remainingLimits(call, describeWrite(request))
    const { version } = request
    for (let attempt = 1; attempt <= maxAttempts; attempt += 1) {
      const reply = await this.#send(deleteRequest(path, version), request, remaining())
      if (reply.type === 'done') return
      if (reply.error !== wireErrors.notEmpty)
        throw writeRefusal(reply.error, request, request.path)
      const below = await this.#listDescendants(path, request, remaining)
      const operations = [...below.reverse(), path].map((one): Operation => {
        return { type: 'delete', path: one, version: one === path ? version : anyVersion }
      })
      const outcome = await this.#multi(operations, request, remaining)
      if (outcome.type === 'committed') return
      const { error, index } = outcome
      const isConflict = error === wireErrors.notEmpty || error === wireErrors.noNode
      const at = operations[index]?.path ?? path
      if (!isConflict || (at === path && error === wireErrors.noNode)) {
        throw writeRefusal(error, request, this.#withoutChroot(at))
      }
    }
    throw tooManyConflicts(describeWrite(request), request.path)
  }

  /** Returns all paths below `root`, parents first. */
  async #listDescendants(
    root: string,
    request: Request<'delete'>,
    remaining: () => Call,
  ): Promise<string[]> {
    const found: string[] = []
    const open = [root]
    while (open.length > 0) {
      const paths = open.splice(0, listsAtATime)
      const call = remaining()
      const replies = await Promise.all(
        paths.map((path) => this.#send(childrenRequest(path), request, call)),
      )
      const below = replies.flatMap((reply, index) => {
        const path = paths[index] as string
        if (reply.type === 'done') return reply.value.map((name) => childPath(path, name))
        if (reply.error === wireErrors.noNode) return []
        throw readRefusal(reply.error, describeWrite(request), this.#withoutChroot(path))
      })
      // `push(...below)` could exceed the engine's limit on arguments.
      for (const path of below) {
        found.push(path)
        open.push(path)
      }
    }
    return found
  }

  #multi(
    operations: readonly Operation[],
    request: TreeRequest,
    remaining: () => Call,
  ): Promise<MultiOutcome> {
    return this.#sendOrThrow(multiRequest(operations), request, remaining())
  }

  /** Returns the operation with the chroot in its path. */
  #withChroot<Given extends Operation>(operation: Given): Given {
    const path = this.#chroot.whole(operation.path)
    return path === operation.path ? operation : { ...operation, path }
  }

  #withoutChroot(path: string): string {
    return this.#chroot.own(path) ?? path
  }
}

function isComplete(result: MultiPartOutcome): result is TransactionResult {
  return result.type !== 'create' || result.stat !== undefined
}

function lastCreated({ results }: Committing): Creating {
  const last = results.at(-1)
  if (last?.type === 'create') return last
  throw new InvariantError('a transaction that was committed has the results of its operations')
}

function refuseSequentialContainer({ path, mode, sequential }: CreateOperation): void {
  if (mode !== 'container' || !sequential) return
  const message = `create ${path} failed: a container cannot be sequential over the protocol of ZooKeeper's clients; leave out one of the two`
  throw new CoordinationError('UNIMPLEMENTED', message, { path })
}

function tooManyConflicts(what: string, path: string): CoordinationError {
  const message = `${what} failed: others changed what it is about ${String(maxAttempts)} times while it was made ready; call again`
  return new CoordinationError('BUSY', message, { path })
}

/** Returns the known part of the stat of a created znode that cannot be read. Its times are missing. */
function statAt(zxid: Zxid): Stat {
  const counts = { version: 0, cversion: 0, aversion: 0, dataLength: 0, numChildren: 0 }
  const times = { ctime: 0, mtime: 0 }
  return { czxid: zxid, mzxid: zxid, pzxid: zxid, ...times, ...counts, ephemeralOwner: undefined }
}
