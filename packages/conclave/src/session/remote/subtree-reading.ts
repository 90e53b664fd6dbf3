/**
 * Reads a consistent snapshot of a subtree, although a server returns only one znode at a time. The subtree is watched
 * meanwhile, and changed znodes are read again. An event arrives before any reply that shows its change (W4). So once
 * no read is in flight, the result is the state at the zxid of the last reply.
 */
import {
  childPath,
  CoordinationError,
  isAncestor,
  parentOf,
  type Zxid,
} from '@conclave/core/internal'
import type { Depth, ReadResult } from '@conclave/core'
import {
  childrenRequest,
  ClientCall,
  getRequest,
  wireErrors,
  type Chroot,
  type Client,
  type ClientRequest,
  type NoAnswer,
  type ZnodeEvent,
} from '@conclave/zookeeper'
import { isAbsence } from './remote-errors.ts'

/** Paths with their znodes, parents before their children. */
export type Subtree = readonly (readonly [path: string, reading: ReadResult])[]

export interface SubtreeListener {
  onRead(subtree: Subtree, zxid: Zxid): void
  /** A number is an error code of the server. */
  onFailed(error: CoordinationError | NoAnswer | number): void
}

export interface SubtreeOptions {
  readonly path: string
  readonly depth: Depth
  readonly chroot: Chroot
  /** Maximum size of the subtree. */
  readonly maxBytes: number
}

const levelsBelow: Readonly<Record<Depth, number>> = { node: 0, children: 1, subtree: Infinity }
/** The maximum number of reads in flight. */
export const maxInFlight = 256
/** Estimated memory per znode, without path and data. */
const znodeBytes = 200
/** Maximum number of repeated reads, in addition to one per znode. */
export const maxRepeats = 10_000

export class SubtreeReading {
  readonly #client: Client
  readonly #options: SubtreeOptions
  readonly #listener: SubtreeListener
  /** The znodes that were read; `undefined` while a read is in flight. */
  readonly #found = new Map<string, ReadResult | undefined>()
  #bytes = 0
  /** A stack of the paths that are still to be read. */
  #toRead: string[] = []
  /** Parents whose children have changed. Their stats are read again after everything else. */
  readonly #staleParents = new Set<string>()
  #inFlight = new Set<ClientCall>()
  #repeatCount = 0
  #isOver = false

  /** Starts to read. The path must be watched already. */
  constructor(client: Client, options: SubtreeOptions, listener: SubtreeListener) {
    this.#client = client
    this.#options = options
    this.#listener = listener
    this.#visit(options.path)
    this.#sendReads()
  }

  /** Handles a change at the path or below it. */
  onEvent(event: ZnodeEvent, path: string): void {
    const { path: root, depth } = this.#options
    if (this.#isOver) return
    if (event !== 'changed' && path !== root) this.#staleParents.add(parentOf(path))
    if (levelOf(root, path) <= levelsBelow[depth]) {
      if (event === 'deleted') this.#drop(path)
      else this.#visitAgain(path)
    }
    this.#advance()
  }

  /** Starts again, because events were missed. */
  restart(): void {
    if (this.#isOver) return
    this.#cancelInFlight()
    this.#found.clear()
    this.#bytes = 0
    this.#toRead = []
    this.#staleParents.clear()
    this.#visitAgain(this.#options.path)
    this.#advance()
  }

  cancel(): void {
    this.#isOver = true
    this.#cancelInFlight()
  }

  /** Queues a read of the path. An earlier result stays until the reply replaces it. */
  #visit(path: string): void {
    this.#found.set(path, this.#found.get(path))
    this.#toRead.push(path)
  }

  #visitAgain(path: string): void {
    this.#repeatCount += 1
    this.#visit(path)
  }

  /** Removes a deleted znode and everything below it. */
  #drop(path: string): void {
    for (const [one, reading] of [...this.#found]) {
      if (one !== path && !isAncestor(path, one)) continue
      this.#found.delete(one)
      if (reading !== undefined) this.#bytes -= bytesOf(one, reading)
    }
  }

  /** Sends the next reads, and reports the subtree once none is left. Fails if too many had to be repeated. */
  #advance(): void {
    if (this.#repeatCount > maxRepeats + this.#found.size)
      this.#fail(overrun(this.#options, 'changes faster'))
    else this.#sendReads()
    if (this.#inFlight.size === 0) this.#rereadParents()
    if (this.#isOver || this.#inFlight.size > 0) return
    this.#isOver = true
    const all = [...this.#found].filter((one): one is [string, ReadResult] => one[1] !== undefined)
    this.#listener.onRead(all.sort(byPath), this.#client.lastZxid)
  }

  #sendReads(): void {
    while (!this.#isOver && this.#inFlight.size < maxInFlight) {
      const path = this.#toRead.pop()
      if (path === undefined) return
      // The znode was deleted after it was listed.
      if (!this.#found.has(path)) continue
      this.#readData(path)
      if (showsChildren(this.#options, path)) {
        const whole = this.#options.chroot.whole(path)
        this.#send(childrenRequest(whole), path, (names) => this.#onChildren(path, names))
      }
    }
  }

  #rereadParents(): void {
    for (const path of this.#staleParents) {
      if (this.#isOver || this.#inFlight.size >= maxInFlight) return
      this.#staleParents.delete(path)
      if (!this.#found.has(path)) continue
      this.#repeatCount += 1
      this.#readData(path)
    }
  }

  #readData(path: string): void {
    const request = getRequest(this.#options.chroot.whole(path))
    this.#send(request, path, (reading) => this.#onReading(path, reading))
  }

  #send<T>(request: ClientRequest<T>, path: string, onValue: (value: T) => void): void {
    const call = new ClientCall(request, {
      onAnswer: ({ error, zxid, body }) => {
        const value = error === wireErrors.ok ? request.read(body, zxid) : undefined
        this.#inFlight.delete(call)
        if (this.#isOver) return
        if (value !== undefined) onValue(value)
        // Leave out znodes that are deleted or that the session may not read.
        else if (isAbsence(error)) this.#onReading(path, undefined)
        else this.#fail(error)
        this.#advance()
      },
      onNoAnswer: (why) => {
        this.#inFlight.delete(call)
        this.#fail(why)
      },
    })
    this.#inFlight.add(call)
    this.#client.submit(call)
  }

  #onReading(path: string, reading: ReadResult | undefined): void {
    if (!this.#found.has(path)) return
    const before = this.#found.get(path)
    if (before !== undefined) this.#bytes -= bytesOf(path, before)
    this.#found.set(path, reading)
    if (reading !== undefined) this.#bytes += bytesOf(path, reading)
    if (this.#bytes > this.#options.maxBytes) this.#fail(overrun(this.#options, 'is larger'))
  }

  #onChildren(path: string, names: readonly string[]): void {
    if (!this.#found.has(path)) return
    for (const name of names) {
      const child = childPath(path, name)
      if (!this.#found.has(child)) this.#visit(child)
    }
  }

  #fail(error: CoordinationError | NoAnswer | number): void {
    if (this.#isOver) return
    this.cancel()
    this.#listener.onFailed(error)
  }

  #cancelInFlight(): void {
    for (const call of this.#inFlight) this.#client.cancel(call)
    this.#inFlight = new Set()
  }
}

/** Returns the error of a subtree that is too large or changes too fast. */
export function overrun({ path, maxBytes }: SubtreeOptions, how: string): CoordinationError {
  return new CoordinationError(
    'LIMIT_EXCEEDED',
    `what is at and below ${path} ${how} than can be held at one zxid, in ${String(maxBytes)} bytes: read less at a time`,
    { path },
  )
}

/** Sorts parents before their children. */
export function byPath([a]: readonly [string, unknown], [b]: readonly [string, unknown]): number {
  return a < b ? -1 : 1
}

/** Returns the estimated memory of a znode. */
export function bytesOf(path: string, { data }: ReadResult): number {
  return znodeBytes + path.length + data.length
}

/** Returns whether the children of a znode belong to the subtree. */
export function showsChildren({ path: root, depth }: SubtreeOptions, path: string): boolean {
  return levelOf(root, path) < levelsBelow[depth]
}

/** Returns how many levels a path is below the root of the subtree. */
function levelOf(root: string, path: string): number {
  return depthOf(path) - depthOf(root)
}

function depthOf(path: string): number {
  return path === '/' ? 0 : path.split('/').length - 1
}
