/**
 * Watches a subtree on servers before ZooKeeper 3.6, whose watches fire only once. Each read also sets the next
 * watch. An event only says that a path must be read again; the reported change is the difference between the
 * two reads. So no change is lost between an event and the next watch, and changes that come faster than the
 * reads are reported as one. A znode that was created and deleted in between is reported as deleted, or as a
 * gap if the session can have seen it.
 *
 * Invariant W4: everything after an event waits until the reads of that event are answered.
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

/** Receives the changes. */
export interface ChangeListener {
  /** True to get all existing znodes first, in the state of one zxid. */
  readonly wantsAll: boolean
  /** Maximum number of changes that are found and not reported yet. */
  readonly maxPending: number
  /** Called once all znodes are watched, unless `wantsAll` is set. Deletions before this zxid may have been missed. */
  onArmed(zxid: Zxid): void
  onChange(change: RemoteChange): void
  /** More than `maxPending` changes were found. */
  onOverflow(): void
  /** Changes are missing until all znodes are watched again. */
  onBroken(): void
}

/** A znode, as it was when it was read last. */
interface KnownZnode {
  readonly reading: ReadResult
  /** The children that are known. */
  readonly children: Set<string>
  /** Its last list of children. */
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
  readonly place: Position | undefined
  /** Before this zxid, a znode may have existed that no read of this watch has seen; 0 if none has. */
  unseenBefore: number
}

const noBytes = new Uint8Array(0)
const noChildren: ChildList = { count: 0, cversion: 0 }

export class OneShotSubtree implements Watcher {
  readonly path: string
  readonly isRecursive: boolean
  readonly isReader = true
  readonly #client: Client
  readonly #order: InOrder
  readonly #options: SubtreeOptions
  readonly #listener: SubtreeListener
  readonly #changeListener: ChangeListener | undefined
  readonly #known = new Map<string, KnownZnode>()
  #bytes = 0
  /** True until all existing znodes were read and reported. */
  #wantsAll: boolean
  /** Only changes after this zxid are reported. */
  #since = zeroZxid
  readonly #toRead = new Fifo<{ readonly path: string; readonly round: Round }>()
  /** Children that were listed and are not read yet, with the round that reads them and the zxid of the list. */
  readonly #listed = new Map<string, { readonly round: Round; readonly zxid: Zxid }>()
  readonly #inFlight = new Set<ClientCall>()
  readonly #rounds = new Set<Round>()
  /** The initial load of the subtree; `undefined` once it has ended. */
  #initialLoad: Round | undefined
  #roundCount = 0
  #repeatCount = 0
  /** Changes that were found and not reported yet. */
  #found: (() => void)[] = []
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
    this.#wantsAll = changeListener?.wantsAll ?? true
    this.path = options.chroot.whole(options.path)
    this.isRecursive = options.depth !== 'node'
    client.watches.add(this)
  }

  cancel(): void {
    if (this.#isOver) return
    this.#isOver = true
    this.#forget()
    this.#client.watches.remove(this)
  }

  onArmed(): void {
    this.#initialLoad = this.#roundWith(undefined)
    this.#read(this.#options.path, this.#initialLoad)
  }

  onEvent(event: ZnodeEvent, whole: string): void {
    const path = this.#options.chroot.own(whole)
    if (this.#isOver || path === undefined) return
    // This watch has not read the znode yet: the event belongs to another watch of the session.
    if (path !== this.#options.path && !this.#known.has(path)) return
    if (!this.#wantsAll || this.#initialLoad === undefined) {
      // Read at once: later deliveries wait for it.
      this.#askFor(path, this.#roundWith(this.#order.hold()), event)
      return
    }
    // Add the read to the initial load, which is consistent once no read is in flight.
    this.#repeatCount += 1
    if (this.#repeatCount > maxRepeats + this.#known.size) this.#fail('changes faster')
    else this.#read(path, this.#initialLoad)
  }

  onBroken(): void {
    if (this.#isOver) return
    this.#forget()
    if (!this.#wantsAll) this.#changeListener?.onBroken()
    this.onArmed()
  }

  onRefused(why: Parameters<Watcher['onRefused']>[0]): void {
    this.#end(() => this.#listener.onFailed(why))
  }

  /** Drops everything that was read, and cancels all reads. */
  #forget(): void {
    for (const call of this.#inFlight) this.#client.cancel(call)
    this.#inFlight.clear()
    this.#toRead.clear()
    this.#listed.clear()
    this.#known.clear()
    this.#bytes = 0
    this.#found = []
    const rounds = [...this.#rounds]
    this.#rounds.clear()
    for (const { place } of rounds) place?.fill(() => undefined)
  }

  #roundWith(place: Position | undefined): Round {
    this.#roundCount += 1
    return { number: this.#roundCount, count: 0, place, unseenBefore: 0 }
  }

  #read(path: string, round: Round): void {
    round.count += 1
    this.#toRead.push({ path, round })
    this.#sendReads()
  }

  #sendReads(): void {
    while (!this.#isOver && this.#inFlight.size < maxInFlight) {
      const next = this.#toRead.shift()
      if (next === undefined) return
      this.#askFor(next.path, next.round, next.path === this.#options.path ? 'changed' : 'created')
      next.round.count -= 1
    }
  }

  #askFor(path: string, round: Round, event: ZnodeEvent): void {
    let hasExisted = event === 'created'
    const whole = this.#options.chroot.whole(path)
    // Only `exists` can watch an absent znode. Absent znodes further down appear in their parent's list.
    if (path === this.#options.path) {
      this.#ask(existsRequest(whole, true), round, (stat, zxid) => {
        if (round === this.#initialLoad) this.#since = zxid
        hasExisted ||= stat !== undefined
      })
    }
    this.#ask(getRequest(whole, true), round, (reading, zxid, error) => {
      this.#checkReplaced(path, reading?.stat.czxid, zxid)
      this.#listed.delete(path)
      if (error === wireErrors.noAuth) this.#askForStat(path, round)
      else if (reading !== undefined || this.#known.has(path)) this.#onRead(path, reading, zxid)
      // The session may have seen the znode, and may wait for its deletion.
      else if (hasExisted) this.#note({ type: 'deleted', path, zxid })
    })
    if (!showsChildren(this.#options, path)) return
    this.#ask(watchedChildrenRequest(whole), round, (list, zxid, error) => {
      // The znode is gone, but not by the deletion of this event: changes of its children may have been missed.
      const isExpected = event === 'deleted' && !this.#known.has(path)
      if (error === wireErrors.noNode && !isExpected) this.#onUnseen()
      if (list === undefined) return
      const { names, cversion, czxid } = list
      this.#onList(path, { count: names.length, cversion }, czxid)
      for (const name of names) this.#onListed(childPath(path, name), round, zxid)
    })
  }

  /**
   * Detects that the znode was deleted or re-created between an event or listing and this read, so that the watch may
   * have missed that znode or its descendants. `czxid` is `undefined` if the read found no znode.
   */
  #checkReplaced(path: string, czxid: Zxid | undefined, zxid: Zxid): void {
    const hasChildren = showsChildren(this.#options, path)
    if (czxid === undefined) {
      // Below the root, the parent's list of children reveals what was there meanwhile.
      if (hasChildren && path === this.#options.path) this.#onUnseen(zxid)
      return
    }
    const previous = this.#known.get(path)?.reading.stat.czxid
    if (czxid === previous || czxid <= (this.#listed.get(path)?.zxid ?? zeroZxid)) return
    // The deletion of a known znode is reported. That suffices if nothing below it is watched.
    if (previous === undefined || hasChildren) this.#onUnseen(czxid)
  }

  /**
   * Stores a new list of children. If `cversion` shows both creations and deletions since the last list, a child may
   * have come and gone unseen. `czxid` is the parent's.
   */
  #onList(path: string, list: ChildList, czxid: number): void {
    const known = this.#known.get(path)
    // The preceding data read found no znode, so the znode was deleted and re-created in between.
    if (known === undefined) return this.#onUnseen()
    const { count, cversion } = known.list ?? noChildren
    known.list = list
    const isReplaced = czxid > known.reading.stat.czxid
    if (isReplaced || list.cversion - cversion > Math.abs(list.count - count)) this.#onUnseen()
  }

  /**
   * Records that a znode may have been created and deleted unseen. This affects every open round, because a reply that
   * shows the znode can still arrive, and queue behind any of them.
   */
  #onUnseen(before = Infinity): void {
    for (const round of this.#rounds) round.unseenBefore = Math.max(round.unseenBefore, before)
  }

  /** Reads an unknown child, once even if several lists contain it. */
  #onListed(path: string, round: Round, zxid: Zxid): void {
    const earlier = this.#listed.get(path)?.round
    if (this.#known.has(path) || (earlier && earlier.number <= round.number)) return
    this.#listed.set(path, { round, zxid })
    this.#read(path, round)
  }

  /** Watches a znode that this session may not read: its next change may allow that. */
  #askForStat(path: string, round: Round): void {
    const whole = this.#options.chroot.whole(path)
    this.#ask(existsRequest(whole, true), round, (stat, zxid, error) => {
      if (error === wireErrors.noAuth) return
      this.#onRead(path, stat && { data: noBytes, stat }, zxid, true)
    })
  }

  #ask<T>(
    request: ClientRequest<T>,
    round: Round,
    onAnswer: (value: T | undefined, zxid: Zxid, error: number) => void,
  ): void {
    const call = new ClientCall(request, {
      onAnswer: ({ error, zxid, body }) => {
        const value = error === wireErrors.ok ? request.read(body, zxid) : undefined
        this.#inFlight.delete(call)
        if (error === wireErrors.ok || isAbsence(error)) onAnswer(value, zxid, error)
        // The failed read has set no watch.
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
    this.#keep(path, this.#wantsAll ? reading : { data: noBytes, stat }, !isHidden)
    if (isHidden || stat.mzxid <= reportedZxid) return
    const type = stat.czxid <= reportedZxid ? 'changed' : 'created'
    this.#note({ type, path, zxid: stat.mzxid, ...reading })
  }

  #keep(path: string, reading: ReadResult, isReadable: boolean): void {
    const previous = this.#known.get(path)
    if (previous !== undefined) this.#bytes -= bytesOf(path, previous.reading)
    const isShown = isReadable || (!this.#wantsAll && previous?.isShown === true)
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
    if (previous.isShown) this.#note({ type: 'deleted', path, zxid })
  }

  #note(change: RemoteChange): void {
    const changeListener = this.#changeListener
    if (changeListener === undefined || this.#wantsAll) return
    if (this.#found.length < changeListener.maxPending)
      this.#found.push(() => changeListener.onChange(change))
    else this.#found = [() => changeListener.onOverflow()]
  }

  #onAnswered(round: Round): void {
    round.count -= 1
    if (round.count > 0 || !this.#rounds.delete(round)) return
    if (round === this.#initialLoad) this.#onBegun(this.#client.lastZxid)
    else round.place?.fill(() => this.#deliverRound(round))
  }

  #deliverRound({ unseenBefore }: Round): void {
    this.#deliver()
    // A queued reply may show the application a znode that this watch has missed. Report a gap, or the application
    // could wait for that znode's deletion for ever.
    if (this.#order.holdsStateBefore(unseenBefore)) this.#changeListener?.onOverflow()
  }

  #onBegun(zxid: Zxid): void {
    this.#initialLoad = undefined
    if (!this.#wantsAll) {
      this.#order.run(() => {
        this.#changeListener?.onArmed(zxid)
        this.#deliver()
      })
      return
    }
    this.#wantsAll = false
    const all: [path: string, reading: ReadResult][] = []
    for (const [path, { reading, isShown }] of [...this.#known]) {
      if (isShown) all.push([path, reading])
      // Only the stats are needed from now on.
      this.#keep(path, { data: noBytes, stat: reading.stat }, isShown)
    }
    this.#listener.onRead(all.sort(byPath), zxid)
  }

  #deliver(): void {
    const found = this.#found
    this.#found = []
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
