/**
 * The test oracle: receives everything that happens in a simulation run, and forwards it to the invariant checks. It
 * also keeps what they compare against: the committed log, a reference model that replays this log, and the clients'
 * calls.
 *
 * A page (a batch of txns) counts as committed as soon as any peer has committed it. The page is then decoded, matched
 * with the calls that caused it, and applied to the model.
 */
import {
  advanceZxid,
  type CallId,
  type Delivery,
  type LogRecord,
  type Member,
  type Message,
  type Page,
  type PageCodec,
  type PeerId,
  type RecoveredState,
  type Txn,
  type Zxid,
} from '@conclave/core/internal'
import type { Microseconds, Scheduler } from '@conclave/sim'
import { CommittedLog } from '../observed/committed-log.ts'
import {
  CallHistory,
  isDefiniteFailure,
  type Call,
  type SessionCall,
  type SessionHistory,
} from '../observed/history.ts'
import { allInvariants } from '../invariants/all-invariants.ts'
import { StateModel } from '../model/state-model.ts'
import type { ModelChange } from '../model/znode.ts'
import type { Invariant, Observed, ObservedPeer, Reading, Step } from '../observed/observation.ts'
import { RecordedHistory } from './recorded-history.ts'

export interface OracleOptions {
  readonly scheduler: Scheduler
  readonly codec: PageCodec
  readonly peers: ReadonlyMap<PeerId, ObservedPeer>
  readonly founders: readonly Member[]
  /** The highest counter of an epoch in this run. */
  readonly maxCounter: number
  /** Observers that are called like the invariants. */
  readonly watchers: readonly Invariant[]
}

type Hooks = Omit<Invariant, 'id'>
type Listener<K extends keyof Hooks> = Invariant & Required<Pick<Invariant, K>>
/** The invariants that have this method. */
type Listeners<K extends keyof Hooks> = readonly Listener<K>[]
type AllListeners = { readonly [K in keyof Required<Hooks>]: Listeners<K> }

export class Oracle implements Observed {
  readonly committed = new CommittedLog()
  readonly model = new StateModel()
  readonly history = new CallHistory()
  /** The same history as the applications saw it. */
  readonly recorded = new RecordedHistory()
  readonly peers: ReadonlyMap<PeerId, ObservedPeer>
  readonly founders: readonly Member[]
  readonly #scheduler: Scheduler
  readonly #codec: PageCodec
  readonly #listeners: AllListeners
  readonly #txns = new DecodedPages()
  readonly #changes = new Map<Zxid, readonly ModelChange[]>()
  /** The same changes by the end of their page, because peers apply whole pages. */
  readonly #changesOfPages = new Map<Zxid, readonly ModelChange[]>()
  /** The calls that a peer has failed as not applied, even if a pause or a crash keeps that answer from the client. */
  readonly #rejected = new Set<CallId>()

  constructor(options: OracleOptions) {
    this.peers = options.peers
    this.founders = options.founders
    this.#scheduler = options.scheduler
    this.#codec = options.codec
    this.#listeners = listenersOf([...allInvariants(this, options.maxCounter), ...options.watchers])
  }

  get now(): Microseconds {
    return this.#scheduler.now
  }

  txnsOf(page: Page): readonly Txn[] {
    return this.#txns.get(page, () => this.#codec.decode(page))
  }

  changesBetween(after: Zxid, upTo: Zxid): readonly ModelChange[] {
    return this.committed
      .between(after, upTo)
      .flatMap((page) => this.#changesOfPages.get(page.last) ?? [])
  }

  changesAt(zxid: Zxid): readonly ModelChange[] {
    return this.#changes.get(zxid) ?? []
  }

  onStart(peer: ObservedPeer, recovered: RecoveredState): void {
    for (const invariant of this.#listeners.onStart) invariant.onStart(peer, recovered)
  }

  /** Called before the records of a step are appended. */
  onAppend(peer: ObservedPeer, records: readonly LogRecord[]): void {
    for (const invariant of this.#listeners.onAppend) invariant.onAppend(peer, records)
  }

  onStep(step: Step): void {
    const { peer, before, after } = step
    if (
      after.lastCommitted > before.lastCommitted &&
      after.lastCommitted > this.committed.end.last
    ) {
      const from = Math.max(before.lastCommitted, this.committed.end.last) as Zxid
      for (const page of peer.appended.between(from, after.lastCommitted)) this.#commit(peer, page)
    }
    this.#noteRejections(step)
    for (const invariant of this.#listeners.onStep) invariant.onStep(step)
  }

  onSend(from: ObservedPeer, to: PeerId, message: Message): void {
    for (const invariant of this.#listeners.onSend) invariant.onSend(from, to, message)
  }

  onDurable(peer: ObservedPeer, records: readonly LogRecord[]): void {
    for (const invariant of this.#listeners.onDurable) invariant.onDurable(peer, records)
  }

  onStop(peer: ObservedPeer, wiped: boolean): void {
    for (const invariant of this.#listeners.onStop) invariant.onStop(peer, wiped)
  }

  onDelivery(peer: ObservedPeer, session: SessionHistory, item: Delivery): void {
    for (const invariant of this.#listeners.onDelivery) invariant.onDelivery(peer, session, item)
  }

  onAnswer(peer: ObservedPeer, session: SessionHistory, call: Call): void {
    this.recorded.noteAnswer(call, this.now)
    for (const invariant of this.#listeners.onAnswer) invariant.onAnswer(peer, session, call)
  }

  onSessionAnswer(peer: ObservedPeer, call: SessionCall): void {
    for (const invariant of this.#listeners.onSessionAnswer) invariant.onSessionAnswer(peer, call)
  }

  onRead(peer: ObservedPeer, session: SessionHistory, reading: Reading): void {
    this.recorded.noteRead(session, reading, this.now)
    for (const invariant of this.#listeners.onRead) invariant.onRead(peer, session, reading)
  }

  atEnd(): void {
    for (const invariant of this.#listeners.atEnd) invariant.atEnd()
  }

  #noteRejections({ effects }: Step): void {
    for (const effect of effects) {
      if (effect.type !== 'deliver') continue
      for (const item of effect.items) {
        if (item.type === 'failed' && isDefiniteFailure(item)) this.#rejected.add(item.call)
      }
    }
  }

  #commit(peer: ObservedPeer, page: Page): void {
    for (const invariant of this.#listeners.onCommitted) invariant.onCommitted(peer, page)
    this.committed.append(page)
    const changes: ModelChange[] = []
    this.#changesOfPages.set(page.last, changes)
    for (const [index, txn] of this.txnsOf(page).entries()) {
      const zxid = advanceZxid(page.first, index)
      const call = this.#match(txn, zxid)
      for (const invariant of this.#listeners.beforeTxn) invariant.beforeTxn(txn, zxid, call)
      const changed = this.model.apply(txn, zxid)
      for (const invariant of this.#listeners.afterTxn) invariant.afterTxn(txn, zxid, changed)
      if (changed.length === 0) continue
      this.#changes.set(zxid, changed)
      changes.push(...changed)
    }
  }

  /** Returns the call that caused a txn, if an application made it. */
  #match(txn: Txn, zxid: Zxid): Call | undefined {
    if (txn.session === 0 || txn.requestId === 0) return undefined
    const call = this.history.sessionOf(txn, this.model)?.matchNext(this.#rejected)
    if (call !== undefined) call.zxid = zxid
    return call
  }
}

function listenersOf(invariants: readonly Invariant[]): AllListeners {
  const of = <K extends keyof Hooks>(name: K): Listeners<K> =>
    invariants.filter((one): one is Listener<K> => one[name] !== undefined)
  return {
    onStart: of('onStart'),
    onStep: of('onStep'),
    onSend: of('onSend'),
    onAppend: of('onAppend'),
    onDurable: of('onDurable'),
    onStop: of('onStop'),
    onCommitted: of('onCommitted'),
    beforeTxn: of('beforeTxn'),
    afterTxn: of('afterTxn'),
    onDelivery: of('onDelivery'),
    onAnswer: of('onAnswer'),
    onSessionAnswer: of('onSessionAnswer'),
    onRead: of('onRead'),
    atEnd: of('atEnd'),
  }
}

/** Decodes each page once, even if peers have different objects for it. */
class DecodedPages {
  readonly #txns = new Map<Zxid, { readonly crc: number; readonly txns: readonly Txn[] }>()

  get(page: Page, decode: () => readonly Txn[]): readonly Txn[] {
    const known = this.#txns.get(page.last)
    if (known?.crc === page.crc) return known.txns
    const txns = decode()
    this.#txns.set(page.last, { crc: page.crc, txns })
    return txns
  }
}
