/** Synthetic runs, to show that each invariant finds violations. */
import {
  noPage,
  type CoreView,
  type Effect,
  type Event,
  type LogRecord,
  type Page,
  type PeerId,
  type SessionId,
  type Txn,
  type WriteRequest,
  type Zxid,
} from '@conclave/core/internal'
import { CommittedLog } from '../../src/observed/committed-log.ts'
import { CallHistory, SessionHistory, type Answer, type Call } from '../../src/observed/history.ts'
import { LogImage } from '../../src/disk/log-image.ts'
import { StateModel } from '../../src/model/state-model.ts'
import type { ModelChange } from '../../src/model/znode.ts'
import type { Observed, ObservedPeer, Step } from '../../src/observed/observation.ts'
import { tinyCodec } from '../tiny-codec.ts'

type Writable<T> = { -readonly [K in keyof T]: T[K] }

/** Returns a running voter with an empty disk, with these changes. */
export function peer(id: PeerId, fields: Partial<ObservedPeer> = {}): Writable<ObservedPeer> {
  return {
    id,
    incarnation: 1,
    isRunning: true,
    isAmnesiac: false,
    lost: [],
    durable: new LogImage(),
    appended: new LogImage(),
    snapshot: null,
    snapshotEnd: noPage,
    nowMs: 0,
    sessionDeadlineMs: () => undefined,
    appliedUnderLease: undefined,
    isCurrent: () => false,
    recent: undefined,
    ...fields,
  }
}

/** Returns a log with these pages. */
export function logOf(...pages: readonly Page[]): LogImage {
  const image = new LogImage()
  for (const page of pages) image.apply({ type: 'page', page })
  return image
}

export function asRecords(...pages: readonly Page[]): LogRecord[] {
  return pages.map((page) => ({ type: 'page', page }))
}

/** The observed state of a run with three voters. Tests add what they need. */
export class SyntheticRun implements Observed {
  now = 0
  readonly peers = new Map<PeerId, ObservedPeer>()
  readonly founders = [1, 2, 3].map((id) => ({ id, role: 'voter' as const }))
  readonly committed = new CommittedLog()
  readonly model = new StateModel()
  readonly history = new CallHistory()
  readonly changes: ModelChange[] = []

  add(...peers: readonly ObservedPeer[]): this {
    for (const one of peers) this.peers.set(one.id, one)
    return this
  }

  commit(...pages: readonly Page[]): this {
    for (const page of pages) this.committed.append(page)
    return this
  }

  /** Applies one txn to the model. */
  apply(zxid: Zxid, txn: Txn): readonly ModelChange[] {
    const changed = this.model.apply(txn, zxid)
    this.changes.push(...changed)
    return changed
  }

  txnsOf(page: Page): readonly Txn[] {
    return tinyCodec.decode(page)
  }

  changesBetween(after: Zxid, upTo: Zxid): readonly ModelChange[] {
    return this.changes.filter((change) => change.zxid > after && change.zxid <= upTo)
  }

  changesAt(zxid: Zxid): readonly ModelChange[] {
    return this.changes.filter((change) => change.zxid === zxid)
  }
}

const idle: CoreView = {
  formation: null,
  archive: null,
  isDiskHung: false,
  status: {
    id: 1,
    hasJoined: true,
    role: 'follower',
    phase: 'broadcast',
    leader: 1,
    epoch: 1,
    ready: true,
    missingVoters: [],
    damaged: null,
    membership: 'voter',
    configurationVersion: 1,
    isReconfiguring: false,
    routineStep: null,
    reason: '',
  },
  ensembleId: 0,
  configuration: null,
  configurationBefore: null,
  acceptedEpoch: 1,
  currentEpoch: 1,
  lastLogged: 0 as Zxid,
  lastDurable: 0 as Zxid,
  lastCommitted: 0 as Zxid,
  lastApplied: 0 as Zxid,
  behind: 0,
  digest: '0',
}

/** Returns the view of a follower, with these changes. */
export function view(fields: Partial<CoreView> = {}): CoreView {
  return { ...idle, ...fields }
}

/** Returns the view of an established leader, with these changes. */
export function leading(epoch: number, fields: Partial<CoreView> = {}): CoreView {
  const status = { ...idle.status, role: 'leader', epoch } as const
  return { ...idle, status, currentEpoch: epoch, ...fields }
}

/** Returns a step from one view to the next. */
export function step(
  from: ObservedPeer,
  before: CoreView,
  after: CoreView,
  events: readonly Event[] = [],
  effects: readonly Effect[] = [],
): Step {
  return { peer: from, before, after, events, effects }
}

export function tick(nowMs: number): Event {
  return { type: 'tick', nowMs, wallMs: 0, appAliveMs: nowMs }
}

let lastCall = 0

/** Returns a call of a session, with its answer. */
export function call(
  session: SessionHistory,
  answer: Answer | null,
  fields: Partial<Call> = {},
): Call {
  lastCall += 1
  const request: WriteRequest = { type: 'delete', path: '/x', version: -1, recursive: false }
  return {
    id: lastCall,
    session: session.id,
    peer: session.peer,
    request,
    calledAt: 0,
    floor: 0 as Zxid,
    answer,
    zxid: null,
    ...fields,
  }
}

export function sessionAt(host: PeerId, id = 7): SessionHistory {
  return new SessionHistory(id as SessionId, host, 1_000)
}
