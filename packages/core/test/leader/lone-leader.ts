/**
 * One leadership with one replica and no agreement: its pages are committed when the test applies them.
 * Peer 2 sends the requests, and hosts the sessions by default.
 */
import {
  advanceZxid,
  defaultLimits,
  noPage,
  Replica,
  sessionIdAt,
  zeroZxid,
  type ForwardedRequest,
  type Identity,
  type Limits,
  type Member,
  type Page,
  type PageEnd,
  type PeerId,
  type SessionId,
  type Txn,
  type WriteRequest,
  type Zxid,
} from '../../src/internal.ts'
import { RequestProcessor } from '../../src/leader/request-processor.ts'
import { KeptPages } from '../state/kept-pages.ts'
import { create, password } from './requests.ts'
import { Recorder } from '../state/replica-witness.ts'

export const host: PeerId = 2

export class LoneLeader {
  readonly replica: Replica
  readonly processor: RequestProcessor
  readonly pages = new KeptPages()
  readonly rounds = { last: 0 }
  readonly recorder = new Recorder()
  /** The proved identities of each session. */
  readonly identities = new Map<SessionId, readonly Identity[]>()
  end: PageEnd = noPage
  readonly #outstanding: Page[] = []
  #sessionCount = 0
  readonly #lastIds = new Map<SessionId, number>()

  constructor(limits: Partial<Limits> = {}, replica = Replica.empty(), epoch = 1) {
    this.replica = replica
    this.end = replica.end
    const { rounds } = this
    const agreement = {
      readIndex: 0 as Zxid,
      nextRound: () => rounds.last + 1,
      requestRound: () => rounds.last + 1,
      hasSyncedQuorum: (members: readonly Member[]) => this.isSynced(members),
    }
    const all = { ...defaultLimits, ...limits }
    this.processor = new RequestProcessor(epoch, all, agreement, replica, 0, 1_000)
  }

  /** Returns whether a quorum of these members is synced. Tests may replace it. */
  isSynced: (members: readonly Member[]) => boolean = () => true

  /** Creates a session, by default at peer 2, and applies it. */
  session(timeoutMs = 10_000, from = host): SessionId {
    this.#sessionCount += 1
    const request = { timeoutMs, password: password(this.#sessionCount) }
    this.processor.receiveSessionRequests(from, [request])
    this.draftAll()
    this.applyAll()
    return sessionIdAt(this.end.last)
  }

  /** Asks to move a session to `from`. `replaces` is by default the session's applied `hostedSince`. */
  move(session: SessionId, from: PeerId, replaces?: Zxid): void {
    const since = replaces ?? this.replica.sessions.get(session)?.hostedSince ?? zeroZxid
    this.processor.receiveSessionMoves(from, [{ session, replaces: since }])
  }

  /** Builds the request that the session's host would send. The default id follows the last one. */
  request(session: SessionId, request: WriteRequest, requestId?: number): ForwardedRequest {
    const id = requestId ?? (this.#lastIds.get(session) ?? 0) + 1
    this.#lastIds.set(session, id)
    const hostedSince = this.replica.sessions.get(session)?.hostedSince ?? (session as never)
    const identities = this.identities.get(session) ?? []
    return { session, requestId: id, hostedSince, identities, request }
  }

  /** Sends requests from the host of the session. Returns the reason to close the link, or `null`. */
  send(session: SessionId, ...requests: WriteRequest[]): string | null {
    const forwarded = requests.map((request) => this.request(session, request))
    return this.processor.receive(host, forwarded)
  }

  /** Drafts one page. Returns its txns, or `null` if there is nothing to propose. */
  draft(): readonly Txn[] | null {
    const draft = this.processor.draft(this.end)
    if (draft === null) return null
    const page = this.pages.encode(draft)
    this.#outstanding.push(page)
    this.end = { last: page.last, crc: page.crc }
    return draft.txns
  }

  /** Drafts pages until nothing waits. Returns their txns. */
  draftAll(): readonly Txn[] {
    const txns: Txn[] = []
    for (let drafted = this.draft(); drafted !== null; drafted = this.draft()) txns.push(...drafted)
    return txns
  }

  /** Applies the oldest outstanding page. */
  apply(): void {
    const page = this.#outstanding.shift()!
    const txns = this.processor.take(page)
    this.replica.apply(page, txns, this.recorder)
    this.processor.onApplied(page, txns)
  }

  applyAll(): void {
    while (this.#outstanding.length > 0) this.apply()
  }

  get outstandingCount(): number {
    return this.#outstanding.length
  }

  /** Sends, drafts and applies requests. Returns their txns. */
  write(session: SessionId, ...requests: WriteRequest[]): readonly Txn[] {
    this.send(session, ...requests)
    const txns = this.draftAll()
    this.applyAll()
    return txns
  }

  /** Sends and drafts requests without applying them. Returns a short text for each txn. */
  judge(session: SessionId, ...requests: WriteRequest[]): string[] {
    this.send(session, ...requests)
    return this.draftAll().map(wordOf)
  }

  /** The zxid of the next txn. */
  get next(): Zxid {
    return advanceZxid(this.end.last)
  }
}

/** Returns a short text for a txn: `set /a`, `BAD_VERSION /a`, `LIMIT_EXCEEDED maxDataBytes /a`. */
export function wordOf(txn: Txn): string {
  switch (txn.type) {
    case 'create':
    case 'set':
    case 'delete':
    case 'check':
    case 'set-acl':
      return `${txn.type} ${txn.path}`
    case 'refuse': {
      const place = txn.operation === 0 ? '' : ` at ${String(txn.operation)}`
      const limit = txn.limit === null ? '' : `${txn.limit} `
      return `${txn.code} ${limit}${txn.path}${place}`
    }
    case 'transaction':
    case 'create-with-parents':
    case 'delete-subtree':
      return `${txn.type} [${txn.txns.map((step) => `${step.type} ${step.path}`).join(', ')}]`
    case 'close-session':
      return `${txn.reason} [${txn.paths.join(', ')}]`
    case 'move-session':
      return `move to ${String(txn.host)}`
    case 'create-session':
    case 'configure':
      return txn.type
  }
}

/** Returns a leader, a session, and the tree `/a`, `/a/b`, `/e` (an ephemeral of the session). */
export function withTree(limits: Partial<Limits> = {}): { leader: LoneLeader; session: SessionId } {
  const leader = new LoneLeader(limits)
  const session = leader.session()
  leader.write(session, create('/a'), create('/a/b'), create('/e', { mode: 'ephemeral' }))
  return { leader, session }
}
