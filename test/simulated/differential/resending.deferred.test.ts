/**
 * Several hosts send requests again to each new leader, while sessions move between them. The log must be the one
 * that the simulator's model makes of the same requests, decided one by one.
 *
 * There is no agreement here: the test appoints leaders, and says what is committed.
 */
import { advanceZxid } from '@conclave/core/internal'
import type {
  CallId,
  Delivery,
  PeerId,
  Replica,
  SessionId,
  TreeRequest,
  Txn,
  Zxid,
} from '@conclave/core/internal'
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { TestPeers, wordsOf } from '../../../packages/core/test/host/test-peers.ts'
import { inOneOrder, decide } from '../simulator/src/model/decide.ts'
import { StateModel, type ModelSession } from '../simulator/src/model/state-model.ts'
import { requestOf } from './program.ts'
import { anyWrite } from './programs.ts'
import { compareStates } from './state.ts'

const anyRequest = anyWrite.map(requestOf)
const peer = fc.integer({ min: 1, max: 3 })
const few = fc.nat(3)
const rarely = fc.nat(5).map((number) => number === 0)

/** Everything that can happen, at any moment. */
const happening = fc.oneof(
  {
    weight: 10,
    arbitrary: fc.record({
      type: fc.constant('request' as const),
      of: fc.nat(3),
      request: anyRequest,
      isLate: rarely,
    }),
  },
  { weight: 2, arbitrary: fc.record({ type: fc.constant('move' as const), of: fc.nat(3), peer }) },
  { weight: 1, arbitrary: fc.record({ type: fc.constant('abort' as const), back: few }) },
  { weight: 1, arbitrary: fc.record({ type: fc.constant('sync' as const), of: fc.nat(3) }) },
  { weight: 6, arbitrary: fc.record({ type: fc.constant('step' as const), peer }) },
  { weight: 6, arbitrary: fc.record({ type: fc.constant('deliver' as const), count: few }) },
  { weight: 6, arbitrary: fc.record({ type: fc.constant('propose' as const) }) },
  { weight: 4, arbitrary: fc.record({ type: fc.constant('commit' as const), count: few }) },
  { weight: 3, arbitrary: fc.record({ type: fc.constant('apply' as const), peer }) },
  { weight: 2, arbitrary: fc.record({ type: fc.constant('confirm' as const) }) },
  { weight: 1, arbitrary: fc.record({ type: fc.constant('lose' as const) }) },
  { weight: 2, arbitrary: fc.record({ type: fc.constant('elect' as const), peer, kept: few }) },
)
type Happening = typeof happening extends fc.Arbitrary<infer T> ? T : never

/** A host of a session, and the txn that made it the host. */
interface Place {
  readonly host: PeerId
  readonly since: Zxid
}

interface Call extends Place {
  readonly call: CallId
  readonly session: SessionId
  readonly request: TreeRequest | null
}

interface Move {
  readonly call: CallId
  readonly session: SessionId
  readonly host: PeerId
  readonly replaces: Zxid
}

interface Session {
  readonly id: SessionId
  /** All its hosts so far, in order. */
  readonly places: Place[]
}

class Run {
  readonly peers = new TestPeers(3, {
    maxPageTxns: 2,
    maxForwardedBytes: 400,
    maxSessionEphemerals: 3,
  })
  readonly calls: Call[] = []
  readonly moves: Move[] = []
  readonly sessions: readonly Session[]
  #lastCall = 0

  constructor() {
    this.peers.elect(1)
    this.sessions = [1, 2, 2, 3].map((host) => {
      const id = this.peers.session(host)
      return { id, places: [{ host, since: id as number as Zxid }] }
    })
  }

  happen(what: Happening): void {
    this.#do(what)
    this.noteArrivals()
  }

  /** Once a session has moved to a peer, its client uses it there. */
  noteArrivals(): void {
    for (const { call, session, host } of this.moves) {
      const peer = this.peers.peer(host)
      if (peer.arrivalOf(call) !== String(session)) continue
      const { places } = this.sessions.find(({ id }) => id === session)!
      const since = peer.server.replica.sessions.get(session)?.hostedSince
      if (since !== undefined && since > places.at(-1)!.since) places.push({ host, since })
    }
  }

  #do(what: Happening): void {
    const { peers } = this
    switch (what.type) {
      case 'request':
        return this.#call(what.of, what.request, what.isLate)
      case 'sync':
        return this.#call(what.of, null)
      case 'move': {
        const { id: session } = this.sessions[what.of]!
        const call = (this.#lastCall += 1)
        const replaces = peers.peer(what.peer).requestMove(session, call)
        this.moves.push({ call, session, host: what.peer, replaces })
        return
      }
      case 'abort': {
        const all = [...this.calls, ...this.moves].sort((a, b) => a.call - b.call)
        const aborted = all.at(-1 - what.back)
        if (aborted === undefined) return
        const { call } = aborted
        peers.peer(aborted.host).server.handle({ type: 'call-aborted', call })
        return peers.collect(peers.peer(aborted.host))
      }
      case 'step':
        return peers.step(peers.peer(what.peer))
      case 'deliver':
        return peers.deliver(what.count)
      case 'propose':
        return void peers.propose()
      case 'commit':
        return peers.commit(what.count)
      case 'apply':
        return peers.apply(peers.peer(what.peer))
      case 'confirm':
        return peers.confirmRound()
      case 'lose':
        return peers.lose()
      case 'elect':
        return peers.elect(what.peer, what.kept)
    }
  }

  #call(of: number, request: TreeRequest | null, isLate = false): void {
    const { id: session, places } = this.sessions[of]!
    const { host, since } = places.at(isLate ? -2 : -1) ?? places[0]!
    const call = (this.#lastCall += 1)
    this.calls.push({ call, session, host, since, request })
    const { server } = this.peers.peer(host)
    if (request === null) server.handle({ type: 'sync-requested', session, call })
    else server.handle({ type: 'request-received', session, call, request })
  }

  /** Returns the outcome of each call. Each call must have exactly one. */
  outcomes(): Map<CallId, string> {
    const outcomes = new Map<CallId, string>()
    for (const { items } of this.told()) {
      for (const word of wordsOf(items.filter((item) => 'call' in item))) {
        const [call, ...outcome] = word.split(' ')
        expect(outcomes.has(Number(call)), `call ${String(call)} ends once`).toBe(false)
        outcomes.set(Number(call), outcome.join(' '))
      }
    }
    expect([...outcomes.keys()].sort((a, b) => a - b)).toEqual(this.calls.map(({ call }) => call))
    return outcomes
  }

  /** Returns what each session received at each peer. */
  told(): { readonly id: SessionId; readonly items: readonly Delivery[] }[] {
    return this.sessions.flatMap(({ id }) =>
      this.peers.peers.map((peer) => ({ id, items: peer.toldTo(id) })),
    )
  }

  /** Returns every txn of the log with its zxid. */
  txns(): (readonly [Zxid, Txn])[] {
    const { history, pages } = this.peers
    return history.flatMap((page) =>
      pages.decode(page).map((txn, index) => [advanceZxid(page.first, index), txn] as const),
    )
  }
}

/** C1, R2: the log has each write once and in order, as the model decides it, and callers know its outcome. */
function expectAccounted(run: Run, outcomes: ReadonlyMap<CallId, string>): StateModel {
  const state = new StateModel()
  const written = run.calls.filter(({ call, request }) => {
    const outcome = outcomes.get(call) ?? ''
    return request !== null && !outcome.endsWith('not-applied')
  })
  for (const [zxid, txn] of run.txns()) {
    if (txn.type === 'move-session') expectWanted(run, txn, state)
    if (txn.requestId !== 0) {
      const { hostedSince: since, lastRequestId } = liveSession(state, txn.session)!
      const index = written.findIndex((one) => one.session === txn.session && one.since === since)
      expect(index, 'a call for every txn').toBeGreaterThanOrEqual(0)
      const [call] = written.splice(index, 1)
      const asker = { session: txn.session, identities: [] }
      const head = { timeMs: txn.timeMs, session: txn.session, requestId: lastRequestId + 1 }
      const decided = decide(call!.request!, asker, state.tree, run.peers.limits)
      expect(inOneOrder(txn)).toEqual(inOneOrder({ ...head, ...decided }))
      const outcome = outcomes.get(call!.call)!
      const word = txn.type === 'refuse' ? txn.code : wordOfResult(txn)
      expect([word, 'ABORTED unknown']).toContain(outcome)
    }
    state.apply(txn, zxid)
  }
  // Sent, then cancelled by its caller, and dropped because its session ended or moved first.
  for (const { call, session, since } of written) {
    expect(outcomes.get(call)).toBe('ABORTED unknown')
    expect(liveSession(state, session)?.hostedSince).not.toBe(since)
  }
  return state
}

/** S7: a session moves only if a peer asked for it, and only from the host that this peer knew. */
function expectWanted(run: Run, txn: Txn & { type: 'move-session' }, state: StateModel): void {
  const replaces = liveSession(state, txn.moved)?.hostedSince
  const wanted = run.moves.some(
    (move) => move.session === txn.moved && move.host === txn.host && move.replaces === replaces,
  )
  expect(wanted, 'the new host has asked for the session').toBe(true)
}

/** S7: at most one peer hosts a session, and every call that wanted one has an outcome. */
function expectHosted(run: Run, state: StateModel): void {
  for (const { call, host } of run.moves) {
    expect(run.peers.peer(host).arrivalOf(call)).toBeDefined()
  }
  for (const { id } of run.sessions) {
    const hosts = run.peers.peers.filter(({ server }) => server.sessionDeadlineMs(id) !== undefined)
    expect(hosts.length).toBeLessThanOrEqual(1)
    for (const peer of hosts) expect(liveSession(state, id)?.host).toBe(peer.id)
  }
}

function liveSession(state: StateModel, id: SessionId): ModelSession | undefined {
  return state.isLive(id) ? state.session(id) : undefined
}

/** Every znode and session of a replica is as the model has it. */
function expectSame(replica: Replica, state: StateModel): void {
  const live = [...state.sessions()].filter(({ id }) => state.isLive(id))
  compareStates(replica, { tree: state.tree, sessions: live })
  const hosted = [...replica.sessions.sessions()].map(({ id, password, host, hostedSince }) => {
    return { id, password: password.join(), host, hostedSince }
  })
  const expected = live.map(({ id, password, host, hostedSince }) => {
    return { id, password, host, hostedSince }
  })
  expect(hosted).toEqual(expected)
}

function wordOfResult(txn: Txn): string {
  if (txn.type === 'create-with-parents') return 'create'
  return txn.type === 'delete-subtree' ? 'delete' : txn.type
}

// Seconds of work, and more on a busy machine.
describe('resending against the history', () => {
  test('R2, R4, C1, C5, S7: no write is lost, repeated or answered wrongly when leaders or hosts change', async () => {
    await fc.assert(
      fc.property(
        fc.array(happening, { maxLength: 100, size: 'max' }),
        peer,
        (happenings, last) => {
          const run = new Run()
          for (const one of happenings) run.happen(one)
          run.peers.elect(last)
          run.peers.settle()
          run.noteArrivals()

          expect(run.peers.refusals).toEqual([])
          const state = expectAccounted(run, run.outcomes())
          const { peers } = run.peers
          for (const { server } of peers) expectSame(server.replica, state)
          expect(new Set(peers.map(({ server }) => server.digest)).size).toBe(1)
          expectHosted(run, state)
          for (const { items } of run.told()) {
            const answers = items.filter(({ type }) => type === 'reply' || type === 'refused')
            const calls = answers.map((item) => ('call' in item ? item.call : 0))
            expect(calls).toEqual([...calls].sort((a, b) => a - b))
            const zxids = items.flatMap((item) =>
              'zxid' in item && item.zxid !== null ? [item.zxid] : [],
            )
            expect(zxids).toEqual([...zxids].sort((a, b) => a - b))
          }
        },
      ),
      { numRuns: 200 },
    )
  })
})
