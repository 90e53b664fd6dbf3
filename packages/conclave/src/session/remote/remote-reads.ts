/** The reads of a remote session. The server answers them after the session's earlier writes. */
import { formatZxid, type Zxid } from '@conclave/core/internal'
import type { AclLine, Call, ReadOptions, ReadResult, Stat } from '@conclave/core'
import {
  aclRequest,
  childrenRequest,
  countRequest,
  ephemeralsRequest,
  existsRequest,
  findAllRequest,
  getRequest,
  syncRequest,
  wireErrors,
  type Chroot,
  type ClientRequest,
} from '@conclave/zookeeper'
import { publicAcl } from '../../options/call-arguments.ts'
import { refuseAborted } from '../../platform/cancellation.ts'
import type { RemoteCalls, Reply } from './remote-calls.ts'
import { readRefusal } from './remote-errors.ts'

/** The poll interval of `reached()`. */
const reachedPollMs = 50

export class RemoteReads {
  readonly #calls: RemoteCalls
  readonly #chroot: Chroot

  constructor(calls: RemoteCalls, chroot: Chroot) {
    this.#calls = calls
    this.#chroot = chroot
  }

  get(path: string, options: ReadOptions | undefined): Promise<ReadResult> {
    return this.#read('get', path, options, getRequest)
  }

  find(path: string, options: ReadOptions | undefined): Promise<ReadResult | undefined> {
    return this.#find('find', path, options, getRequest)
  }

  /** Reads several znodes with one `multiRead`, which needs ZooKeeper 3.6 or later. */
  async findAll(
    paths: readonly string[],
    options: ReadOptions | undefined,
  ): Promise<(ReadResult | undefined)[]> {
    const [path = '/'] = paths
    const request = findAllRequest(paths.map((one) => this.#chroot.whole(one)))
    const reply = await this.#ask('findAll from', path, options, request)
    if (reply.type === 'refused') throw readRefusal(reply.error, `findAll from ${path}`, path)
    return reply.value.map((found, at) => {
      if (typeof found !== 'number') return found
      if (found === wireErrors.noNode) return undefined
      throw readRefusal(found, `findAll: ${paths[at] ?? ''}`, paths[at])
    })
  }

  exists(path: string, options: ReadOptions | undefined): Promise<Stat | undefined> {
    return this.#find('exists', path, options, existsRequest)
  }

  /** Returns the names in sorted order. */
  async children(path: string, options: ReadOptions | undefined): Promise<string[]> {
    return (await this.#read('children', path, options, childrenRequest)).sort()
  }

  countDescendants(path: string, options: ReadOptions | undefined): Promise<number> {
    return this.#read('countDescendants', path, options, countRequest)
  }

  async acl(
    path: string,
    options: ReadOptions | undefined,
  ): Promise<{ readonly acl: readonly AclLine[]; readonly stat: Stat }> {
    const { acl, stat } = await this.#read('getAcl', path, options, aclRequest)
    return { acl: publicAcl(acl), stat }
  }

  async ephemerals(path: string, options: ReadOptions | undefined): Promise<string[]> {
    const paths = await this.#read('ephemerals', path, options, ephemeralsRequest)
    const own = paths.map((one) => this.#chroot.own(one)).filter((one) => one !== undefined)
    const below = path === '/' ? path : `${path}/`
    return own.filter((one) => one === path || one.startsWith(below)).sort()
  }

  /** Resolves with the last zxid that the server had applied by then. */
  async sync(call: Call | undefined): Promise<Zxid> {
    const reply = await this.#calls.ask(syncRequest(), { what: 'sync' }, call)
    if (reply.type === 'refused') throw readRefusal(reply.error, 'sync')
    return reply.value
  }

  /** Polls until the server has applied the zxid, because the protocol has no notification for that. */
  async reached(zxid: Zxid, call: Call | undefined, seen: () => Zxid): Promise<void> {
    const subject = { what: `reached ${formatZxid(zxid)}` }
    refuseAborted(call, subject.what)
    const remaining = this.#calls.remainingLimits(call, subject.what)
    while (seen() < zxid) {
      const reply = await this.#calls.ask(syncRequest(), subject, remaining())
      if (reply.type === 'refused') throw readRefusal(reply.error, subject.what)
      if (reply.value >= zxid) return
      await new Promise<void>((resolve) => {
        this.#calls.clock.after(reachedPollMs, resolve)
      })
    }
  }

  async #read<T>(
    name: string,
    path: string,
    options: ReadOptions | undefined,
    requestOf: (path: string) => ClientRequest<T>,
  ): Promise<T> {
    const reply = await this.#ask(name, path, options, requestOf(this.#chroot.whole(path)))
    if (reply.type === 'done') return reply.value
    throw readRefusal(reply.error, `${name} ${path}`, path)
  }

  /** Like `#read`, but returns `undefined` if the znode does not exist. */
  async #find<T>(
    name: string,
    path: string,
    options: ReadOptions | undefined,
    requestOf: (path: string) => ClientRequest<T>,
  ): Promise<T | undefined> {
    const reply = await this.#ask(name, path, options, requestOf(this.#chroot.whole(path)))
    if (reply.type === 'done') return reply.value
    if (reply.error === wireErrors.noNode) return undefined
    throw readRefusal(reply.error, `${name} ${path}`, path)
  }

  #ask<T>(
    name: string,
    path: string,
    options: ReadOptions | undefined,
    request: ClientRequest<T>,
  ): Promise<Reply<T>> {
    return this.#calls.ask(request, { what: `${name} ${path}`, path }, options)
  }
}
