/**
 * Emulates a persistent watch of a subtree on servers before ZooKeeper 3.6, whose watches fire only once.
 *
 * It first reads every znode (the initial load), and each read also sets a one-shot watch. When a watch fires, its path
 * is read again, and the difference from the previous read is reported as a change. So no change is lost between an
 * event and the next watch, but changes that come faster than the reads are merged.
 *
 * The hard case is an *unseen* znode, which is created and deleted between two reads. The application may have found it
 * by a read of its own, and be waiting for its deletion. If its path is known, it is reported as deleted. Otherwise the
 * watch reports a gap ("changes were missed"), if any reply to the application could show the znode.
 *
 * Invariant W4: the application gets a change before any reply that shows it. So an event reserves a position in the
 * session's delivery queue (`InOrder`), and later replies wait until the event's reads are answered.
 */
import { childPath, Fifo, parentOf, zeroZxid, type Zxid } from '@conclave/core/internal'
import type { ReadResult } from '@conclave/core'
import {
  ClientCall,
  existsRequest,
  getRequest,
  watchedChildrenRequest,
  wireErrors,
  type Client,
  type ClientRequest,
  type Watcher,
  type ZnodeEvent,
} from '@conclave/zookeeper'
import type { InOrder, Position } from './in-order.ts'
import { isAbsence } from './remote-errors.ts'
import type { RemoteChange } from './remote-watch.ts'
import {
  byPath,
  bytesOf,
  maxInFlight,
  maxRepeats,
  overrun,
  showsChildren,
  type SubtreeOptions,
  type SubtreeListener,
} from './subtree-reading.ts'

/** Receives the changes after the initial load. A scan needs only the load, and has no such listener. */
export interface ChangeListener {
  /** True to get the existing znodes first, as one consistent snapshot, through `SubtreeListener.onRead`. */
  readonly wantsSnapshot: boolean
  /** Maximum number of changes that are found and not reported yet. */
  readonly maxPending: number
  /** Called when the initial load ends, unless `wantsSnapshot` is set. Deletions before `zxid` may have been missed. */
  onWatching(zxid: Zxid): void
  onChange(change: RemoteChange): void
  /** Reports a gap: more than `maxPending` changes were found, or the application may know an unseen znode. */
  onOverflow(): void
  /** The connection was lost. Changes are missed until all znodes are watched again. */
  onBroken(): void
}

/** A znode, as it was when it was read last. */
interface KnownZnode {
  readonly reading: ReadResult
  /** The paths of its children that have been read. */
  readonly children: Set<string>
  /** A summary of the last listing of its children. */
  list: ChildList | undefined
  /** False if the session may not read the znode, and has never been told about it. */
  readonly isShown: boolean
}

interface ChildList {
  readonly count: number
  /** Number of times that a child was created or deleted. */
  readonly cversion: number
}

/** The group of reads that one event, or the initial load, triggers. */
interface Round {
  /** Changes of earlier rounds are reported first. */
  readonly number: number
  /** The number of reads that are queued or in flight. */
  count: number
  /** The position in the delivery order that is reserved for this round's changes. */
  readonly position: Position | undefined
  /**
   * An unseen znode may have existed at zxids below this bound. 0 if none is suspected, `Infinity` if it is unknown
   * when the znode was deleted.
   */
  unseenBefore: number
}

const noBytes = new Uint8Array(0)
const noChildren: ChildList = { count: 0, cversion: 0 }

export class OneShotSubtree implements Watcher {
  readonly path: string
  readonly isRecursive: boolean
  /** Tells the client that this watcher sets its watches by its own reads. */
  readonly isReader = true
  readonly #client: Client
  readonly #order: InOrder
  readonly #options: SubtreeOptions
  readonly #listener: SubtreeListener
  readonly #changeListener: ChangeListener | undefined
  readonly #known = new Map<string, KnownZnode>()
  #bytes = 0
  /** True until all existing znodes were read and reported. */
  #wantsSnapshot: boolean
  /** The zxid at which the initial load read the root. Only later changes are reported. */
  #since = zeroZxid
  readonly #toRead = new Fifo<{ readonly path: string; readonly round: Round }>()
  /** Children that were listed and are not read yet, with the round that reads them and the zxid of the list. */
  readonly #listed = new Map<string, { readonly round: Round; readonly zxid: Zxid }>()
  readonly #inFlight = new Set<ClientCall>()
  readonly #rounds = new Set<Round>()
  /** The initial load of the subtree; `undefined` once it has ended. */
  #initialLoad: Round | undefined
  #roundCount = 0
  /** How often the initial load had to read a znode again because it changed. */
  #repeatCount = 0
  /** Changes that were found and not reported yet. */
  #pendingChanges: (() => void)[] = []
  #isOver = false

  constructor(
    client: Client,
    order: InOrder,
    options: SubtreeOptions,
    listener: SubtreeListener,
    changeListener?: ChangeListener,
  ) {
    this.#client = client
    this.#order = order
    this.#options = options
    this.#listener = listener
    this.#changeListener = changeListener
    this.#wantsSnapshot = changeListener?.wantsSnapshot ?? true
    this.path = options.chroot.whole(options.path)
    this.isRecursive = options.depth !== 'node'
    client.watches.add(this)
  }

  cancel(): void {
    if (this.#isOver) return
    this.#isOver = true
    this.#reset()
    this.#client.watches.remove(this)
  }

  /** Starts the initial load. The client calls this once it routes events to this watcher. */
  onArmed(): void {
    this.#initialLoad = this.#newRound(undefined)
    this.#queueRead(this.#options.path, this.#initialLoad)
  }

  /** Handles a one-shot watch that has fired. `whole` is the server's path, which includes the chroot. */
  onEvent(event: ZnodeEvent, whole: string): void {
    const path = this.#options.chroot.own(whole)
    if (this.#isOver || path === undefined) return
    // This watch has not read the znode yet: the event belongs to another watch of the session.
    if (path !== this.#options.path && !this.#known.has(path)) return
    if (!this.#wantsSnapshot || this.#initialLoad === undefined) {
      // Read at once: later deliveries wait for it.
      this.#readZnode(path, this.#newRound(this.#order.hold()), event)
      return
    }
    // Add the read to the initial load, which is consistent once no read is in flight.
    this.#repeatCount += 1
    if (this.#repeatCount > maxRepeats + this.#known.size) this.#fail('changes faster')
    else this.#queueRead(path, this.#initialLoad)
  }

  /** Starts over with a new initial load, because the connection was lost. */
  onBroken(): void {
    if (this.#isOver) return
    this.#reset()
    if (!this.#wantsSnapshot) this.#changeListener?.onBroken()
    this.onArmed()
  }

  onRefused(why: Parameters<Watcher['onRefused']>[0]): void {
    this.#end(() => this.#listener.onFailed(why))
  }

  /** Drops everything that was read, and cancels all reads. */
  #reset(): void {
    for (const call of this.#inFlight) this.#client.cancel(call)
    this.#inFlight.clear()
    this.#toRead.clear()
    this.#listed.clear()
    this.#known.clear()
    this.#bytes = 0
    this.#pendingChanges = []
    const rounds = [...this.#rounds]
    this.#rounds.clear()
    for (const { position } of rounds) position?.fill(() => undefined)
  }

  #newRound(position: Position | undefined): Round {
    this.#roundCount += 1
    return { number: this.#roundCount, count: 0, position, unseenBefore: 0 }
  }

  #queueRead(path: string, round: Round): void {
    round.count += 1
    this.#toRead.push({ path, round })
    this.#sendReads()
  }

  #sendReads(): void {
    while (!this.#isOver && this.#inFlight.size < maxInFlight) {
      const next = this.#toRead.shift()
      if (next === undefined) return
      this.#readZnode(
        next.path,
        next.round,
        next.path === this.#options.path ? 'changed' : 'created',
      )
      next.round.count -= 1
    }
  }

  /**
   * Reads and watches one znode, with up to three requests: `exists` (only for the root), its data, and its children
   * (if they are within the watched depth). `event` is the reason for the read.
   */
  #readZnode(path: string, round: Round, event: ZnodeEvent): void {
    let hasExisted = event === 'created'
    const whole = this.#options.chroot.whole(path)
    // Only `exists` can watch an absent znode. Absent znodes further down appear in their parent's list.
    if (path === this.#options.path) {
      this.#send(existsRequest(whole, true), round, (stat, zxid) => {
        if (round === this.#initialLoad) this.#since = zxid
        hasExisted ||= stat !== undefined
      })
    }
    this.#send(getRequest(whole, true), round, (reading, zxid, error) => {
      this.#checkReplaced(path, reading?.stat.czxid, zxid)
      this.#listed.delete(path)
      if (error === wireErrors.noAuth) this.#watchUnreadable(path, round)
      else if (reading !== undefined || this.#known.has(path)) this.#onRead(path, reading, zxid)
      // The znode was deleted before its first read. The application may be waiting for that deletion.
      else if (hasExisted) this.#queueChange({ type: 'deleted', path, zxid })
    })
    if (!showsChildren(this.#options, path)) return
    this.#send(watchedChildrenRequest(whole), round, (list, zxid, error) => {
      // `noNode` is expected after a `deleted` event. In any other case the znode was deleted after the event, and may
      // have had children that were never listed.
      const isExpected = event === 'deleted' && !this.#known.has(path)
      if (error === wireErrors.noNode && !isExpected) this.#flagUnseen()
      if (list === undefined) return
      const { names, cversion, czxid } = list
      this.#storeChildList(path, { count: names.length, cversion }, czxid)
      for (const name of names) this.#queueNewChild(childPath(path, name), round, zxid)
    })
  }

  /**
   * Flags a possible unseen znode after a data read of `path`. `czxid` is the creation zxid that the read found, or
   * `undefined` if it found no znode. The cases:
   * - The root is absent: it may have existed, with children, before this read.
   * - The znode is the one that was read or listed before: nothing was missed.
   * - The znode is newer: an earlier znode at this path, or its children, may have been missed.
   */
  #checkReplaced(path: string, czxid: Zxid | undefined, zxid: Zxid): void {
    const hasChildren = showsChildren(this.#options, path)
    if (czxid === undefined) {
      // Below the root, the parent's list of children reveals what was there meanwhile.
      if (hasChildren && path === this.#options.path) this.#flagUnseen(zxid)
      return
    }
    const previous = this.#known.get(path)?.reading.stat.czxid
    if (czxid === previous || czxid <= (this.#listed.get(path)?.zxid ?? zeroZxid)) return
    // The deletion of a known znode is reported. That suffices if nothing below it is watched.
    if (previous === undefined || hasChildren) this.#flagUnseen(czxid)
  }

  /**
   * Stores a new listing of the children of `path`, whose creation zxid is `czxid`, and checks it for unseen children.
   * Example: if `cversion` rose by 3 and the count by only 1, there were two creations and one deletion, so a child may
   * have come and gone.
   */
  #storeChildList(path: string, list: ChildList, czxid: number): void {
    const known = this.#known.get(path)
    // The preceding data read found no znode, so the znode was deleted and re-created in between.
    if (known === undefined) return this.#flagUnseen()
    const { count, cversion } = known.list ?? noChildren
    known.list = list
    const isReplaced = czxid > known.reading.stat.czxid
    const hasCreatesAndDeletes = list.cversion - cversion > Math.abs(list.count - count)
    if (isReplaced || hasCreatesAndDeletes) this.#flagUnseen()
  }

  /**
   * Records that a znode may have been created and deleted unseen. This affects every open round, because a reply that
   * shows the znode can still arrive, and queue behind any of them.
   */
  #flagUnseen(before = Infinity): void {
    for (const round of this.#rounds) round.unseenBefore = Math.max(round.unseenBefore, before)
  }

  /** Reads an unknown child, once even if several lists contain it. */
  #queueNewChild(path: string, round: Round, zxid: Zxid): void {
    const earlier = this.#listed.get(path)?.round
    if (this.#known.has(path) || (earlier && earlier.number <= round.number)) return
    this.#listed.set(path, { round, zxid })
    this.#queueRead(path, round)
  }

  /** Watches a znode that this session may not read: its next change may allow that. */
  #watchUnreadable(path: string, round: Round): void {
    const whole = this.#options.chroot.whole(path)
    this.#send(existsRequest(whole, true), round, (stat, zxid, error) => {
      if (error === wireErrors.noAuth) return
      this.#onRead(path, stat && { data: noBytes, stat }, zxid, true)
    })
  }

  /** Sends one request of a round. `onAnswer` gets no value if the znode is absent or unreadable. */
  #send<T>(
    request: ClientRequest<T>,
    round: Round,
    onAnswer: (value: T | undefined, zxid: Zxid, error: number) => void,
  ): void {
    const call = new ClientCall(request, {
      onAnswer: ({ error, zxid, body }) => {
        const value = error === wireErrors.ok ? request.read(body, zxid) : undefined
        this.#inFlight.delete(call)
        if (error === wireErrors.ok || isAbsence(error)) onAnswer(value, zxid, error)
        // A failed read sets no watch, so changes would be missed from now on.
        else this.#end(() => this.#listener.onFailed(error))
        this.#sendReads()
        this.#onAnswered(round)
      },
      onNoAnswer: (why) => {
        this.#inFlight.delete(call)
        this.#end(() => this.#listener.onFailed(why))
      },
    })
    round.count += 1
    this.#rounds.add(round)
    this.#inFlight.add(call)
    this.#client.submit(call)
  }

  /** Records the change since the last read, unless an ACL hides the znode from this session. */
  #onRead(path: string, reading: ReadResult | undefined, zxid: Zxid, isHidden = false): void {
    const previous = this.#known.get(path)?.reading.stat
    // The zxid of the deletion is unknown. If the znode was re-created, its new `czxid` is an upper bound.
    const goneAt = reading?.stat.czxid ?? zxid
    if (previous?.czxid !== reading?.stat.czxid) this.#drop(path, goneAt)
    const isRoot = path === this.#options.path
    // If the parent is unknown, this znode will be read after it.
    if (reading === undefined || !(isRoot || this.#known.has(parentOf(path)))) return
    const { stat } = reading
    const reportedZxid = this.#known.get(path)?.reading.stat.mzxid ?? this.#since
    this.#remember(path, this.#wantsSnapshot ? reading : { data: noBytes, stat }, !isHidden)
    if (isHidden || stat.mzxid <= reportedZxid) return
    const type = stat.czxid <= reportedZxid ? 'changed' : 'created'
    this.#queueChange({ type, path, zxid: stat.mzxid, ...reading })
  }

  #remember(path: string, reading: ReadResult, isReadable: boolean): void {
    const previous = this.#known.get(path)
    if (previous !== undefined) this.#bytes -= bytesOf(path, previous.reading)
    const isShown = isReadable || (!this.#wantsSnapshot && previous?.isShown === true)
    const { children = new Set<string>(), list } = previous ?? {}
    this.#known.set(path, { reading, children, list, isShown })
    if (path !== this.#options.path) this.#known.get(parentOf(path))?.children.add(path)
    this.#bytes += bytesOf(path, reading)
    if (this.#bytes > this.#options.maxBytes) this.#fail('is larger')
  }

  /** Records the deletion of a znode and its descendants, children first. */
  #drop(path: string, zxid: Zxid): void {
    const previous = this.#known.get(path)
    if (previous === undefined) return
    for (const child of [...previous.children]) this.#drop(child, zxid)
    this.#known.delete(path)
    if (path !== this.#options.path) this.#known.get(parentOf(path))?.children.delete(path)
    this.#bytes -= bytesOf(path, previous.reading)
    if (previous.isShown) this.#queueChange({ type: 'deleted', path, zxid })
  }

  /** Queues a change for delivery. If the queue is full, one gap replaces all of it. */
  #queueChange(change: RemoteChange): void {
    const changeListener = this.#changeListener
    if (changeListener === undefined || this.#wantsSnapshot) return
    if (this.#pendingChanges.length < changeListener.maxPending)
      this.#pendingChanges.push(() => changeListener.onChange(change))
    else this.#pendingChanges = [() => changeListener.onOverflow()]
  }

  /** Counts a reply, and completes the round if it was the last one. */
  #onAnswered(round: Round): void {
    round.count -= 1
    if (round.count > 0 || !this.#rounds.delete(round)) return
    if (round === this.#initialLoad) this.#finishInitialLoad(this.#client.lastZxid)
    else round.position?.fill(() => this.#deliverRound(round))
  }

  #deliverRound({ unseenBefore }: Round): void {
    this.#flushChanges()
    // A queued reply may show the application a znode that this watch has missed. Report a gap, or the application
    // could wait for that znode's deletion for ever.
    if (this.#order.holdsStateBefore(unseenBefore)) this.#changeListener?.onOverflow()
  }

  #finishInitialLoad(zxid: Zxid): void {
    this.#initialLoad = undefined
    if (!this.#wantsSnapshot) {
      this.#order.run(() => {
        this.#changeListener?.onWatching(zxid)
        this.#flushChanges()
      })
      return
    }
    this.#wantsSnapshot = false
    const all: [path: string, reading: ReadResult][] = []
    for (const [path, { reading, isShown }] of [...this.#known]) {
      if (isShown) all.push([path, reading])
      // Only the stats are needed from now on.
      this.#remember(path, { data: noBytes, stat: reading.stat }, isShown)
    }
    this.#listener.onRead(all.sort(byPath), zxid)
  }

  #flushChanges(): void {
    const found = this.#pendingChanges
    this.#pendingChanges = []
    for (const deliver of found) deliver()
  }

  #fail(how: string): void {
    this.#end(() => this.#listener.onFailed(overrun(this.#options, how)))
  }

  #end(deliver: () => void): void {
    if (this.#isOver) return
    this.cancel()
    deliver()
  }
}
