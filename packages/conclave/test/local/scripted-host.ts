/**
 * A host of one session, controlled by the test: it records submitted events, and the test sends replies,
 * changes and deadlines. The state is a real replica.
 */
import {
  defaultLimits,
  makeZxid,
  RecentChanges,
  Replica,
  type Delivery,
  type Page,
  type SessionEvent,
  type SessionId,
  type Stat,
  type TreeTxn,
  type Txn,
  type WatchEvent,
  type Zxid,
  type StorageTrouble,
} from '@conclave/core/internal'
import { ReplicaState } from '../../src/session/local/applied-state.ts'
import { LocalSession } from '../../src/session/local/local-session.ts'
import type { SessionListener, SessionHost } from '../../src/session/local/session-host.ts'
import { ApplicationSession } from '../../src/session/application-session.ts'
import { ManualClock } from '../manual-clock.ts'

export const sessionId = makeZxid(1, 1) as number as SessionId
export const timeoutMs = 10_000

export class ScriptedHost implements SessionHost {
  storageTrouble: StorageTrouble | undefined
  readonly clock = new ManualClock()
  limits = defaultLimits
  replica = Replica.empty()
  recent = new RecentChanges(defaultLimits, makeZxid(1, 1))
  readonly state = new ReplicaState(this)
  submitted: SessionEvent[] = []
  deadline = this.clock.nowMs() + 9_000
  readonly local = new LocalSession(this, sessionId, timeoutMs)
  readonly session = new ApplicationSession(this.local)
  #lastCall = 0
  readonly #awaiting = new Set<SessionListener>()
  #counter = 1

  isCurrent = (): boolean => false

  save(): Promise<null> {
    return Promise.resolve(null)
  }

  nextCall(): number {
    this.#lastCall += 1
    return this.#lastCall
  }

  submit(event: SessionEvent): void {
    this.submitted.push(event)
  }

  deadlineMs(): number {
    return this.deadline
  }

  awaitApplied(session: SessionListener): void {
    this.#awaiting.add(session)
  }

  stalledMs(): number {
    return 0
  }

  afterDelivery(callback: () => void): void {
    callback()
  }

  /** Returns the submitted events of a type, in order. */
  of<T extends SessionEvent['type']>(type: T): (SessionEvent & { readonly type: T })[] {
    return this.submitted.filter(
      (event): event is SessionEvent & { readonly type: T } => event.type === type,
    )
  }

  /** Returns the last submitted request. */
  get lastRequest(): SessionEvent & { readonly type: 'request-received' } {
    return this.of('request-received').at(-1)!
  }

  /** Applies changes of the tree as one page. Returns the last zxid of the page. */
  apply(...changes: readonly TreeTxn[]): Zxid {
    const header = { timeMs: 5, session: 0 as SessionId, requestId: 0 }
    const txns: Txn[] = changes.map((change) => ({ ...header, ...change }))
    const first = makeZxid(1, this.#counter + 1)
    this.#counter += txns.length
    const last = makeZxid(1, this.#counter)
    const { last: previousLast, crc: previousCrc } = this.replica.end
    const page: Page = {
      first,
      last,
      previousLast,
      previousCrc,
      crc: this.#counter,
      reconfigures: false,
      bytes: new Uint8Array(0),
    }
    this.replica.apply(page, txns, {
      onApplying: () => false,
      onChanged: (type, znode, zxid) => this.recent.note(type, znode, zxid),
      onApplied: () => undefined,
    })
    for (const session of this.#awaiting) {
      if (!session.onApplied(last)) this.#awaiting.delete(session)
    }
    return last
  }

  /** Creates a znode in the applied state. */
  create(path: string, data = '', parentCreateCount = 1): Zxid {
    return this.apply({
      type: 'create',
      path,
      data: new TextEncoder().encode(data),
      ephemeralOwner: 0 as SessionId,
      reap: 0,
      parentCreateCount,
      acl: null,
    })
  }

  set(path: string, data: string, version: number): Zxid {
    return this.apply({ type: 'set', path, data: new TextEncoder().encode(data), version })
  }

  deliver(...items: readonly Delivery[]): void {
    this.local.onDeliveries(items)
  }
}

/** Returns a stat of the core. */
export function statAt(zxid: Zxid, fields: Partial<Stat> = {}): Stat {
  return {
    czxid: zxid,
    mzxid: zxid,
    pzxid: zxid,
    ctime: 5,
    mtime: 5,
    version: 0,
    cversion: 0,
    aversion: 0,
    ephemeralOwner: 0 as SessionId,
    dataLength: 0,
    numChildren: 0,
    ...fields,
  }
}

/** Returns a watch event of the core. */
export function changed(path: string, counter: number, data = 'x'): WatchEvent {
  const zxid = makeZxid(1, counter)
  const bytes = new TextEncoder().encode(data)
  return { type: 'changed', path, zxid, data: bytes, stat: statAt(zxid) }
}

/** Returns the error that a promise rejects with. */
export async function rejectionOf(promise: Promise<unknown>): Promise<unknown> {
  return promise.then(
    () => new Error('it was expected to reject'),
    (error: unknown) => error,
  )
}

/** Resolves with true if the promise is settled by now. */
export async function isSettled(promise: Promise<unknown>): Promise<boolean> {
  let settled = false
  const note = (): void => {
    settled = true
  }
  promise.then(note, note)
  for (let turn = 0; turn < 10; turn += 1) await Promise.resolve()
  return settled
}
