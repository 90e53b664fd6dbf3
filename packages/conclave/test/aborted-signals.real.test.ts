/**
 * Calls whose signal is already aborted, on every kind of peer and session. The tables have an entry for
 * every method that the types declare: `npm run check:types` fails for a new method without one.
 */
import * as conclave from 'conclave'
import {
  connect,
  open,
  share,
  type Call,
  type CoordinationError,
  type Peer,
  type Session,
  type Transaction,
} from 'conclave'
import * as kit from '@conclave/testing'
import { describe, expect, onTestFinished, test } from 'vitest'
import { rejectionOf } from './local/scripted-host.ts'
import { ensembleOptions, openPeer, temporaryFolder } from './workspace.ts'

type MethodOf<T> = Extract<
  { [K in keyof T]-?: T[K] extends (...given: never[]) => unknown ? K : never }[keyof T],
  string
>
/** Calls each method with a signal. `none`: it takes no signal. `other`: it is tested elsewhere. */
type Table<T> = Readonly<Record<MethodOf<T>, 'none' | 'other' | Begin<T>>>
type Begin<T> = (target: T, call: Call) => Promise<unknown>

const ofModule: Table<typeof conclave> = {
  connect: (_module, call) => connect('zk://127.0.0.1:1', call),
  open: async (_module, call) => {
    const dir = await temporaryFolder()
    return open({ id: 1, dir, ensemble: 'standalone', ...call })
  },
  share: async (_module, call) => {
    const dir = await temporaryFolder()
    return share({ id: 1, dir, ensemble: 'standalone', ...call })
  },
  join: 'other',
  isWaitTimeout: 'none',
  formatZxid: 'none',
  withDefaultAcl: 'none',
}

const ofKit: Table<typeof kit> = { ensemble: 'none', checkHistory: 'none' }

const ofPeer: Table<Peer> = {
  ready: (peer, call) => peer.ready(call),
  session: (peer, call) => peer.session(call),
  reconfigure: (peer, call) => {
    const others = peer.status().members.filter(({ id }) => id !== peer.id)
    return peer.reconfigure({ remove: others.slice(0, 1).map(({ id }) => id), ...call })
  },
  handOver: (peer, call) => peer.handOver(call),
  backup: (peer, call) => peer.backup(call)[Symbol.asyncIterator]().next(),
  // Closes the peer even if the signal is aborted: see ensemble.real.test.ts.
  close: 'other',
  status: 'none',
  renewCertificates: 'none',
  on: 'none',
  once: 'none',
  off: 'none',
}

const ofSession: Table<Session> = {
  create: (session, call) => session.create('/new', 'x', { parents: true, ...call }),
  get: (session, call) => session.get('/a', call),
  find: (session, call) => session.find('/a', call),
  findAll: (session, call) => session.findAll(['/a'], call),
  set: (session, call) => session.set('/a', 'x', call),
  delete: (session, call) => session.delete('/a', { recursive: true, ...call }),
  exists: (session, call) => session.exists('/a', call),
  authenticate: (session, call) => session.authenticate('digest', 'user:password', call),
  getAcl: (session, call) => session.getAcl('/a', call),
  setAcl: (session, call) => {
    return session.setAcl('/a', [{ permissions: 'r', scheme: 'world', id: 'anyone' }], call)
  },
  children: (session, call) => session.children('/', call),
  scan: (session, call) => session.scan('/', call).next(),
  countDescendants: (session, call) => session.countDescendants('/', call),
  ephemerals: (session, call) => session.ephemerals('/', call),
  setQuota: (session, call) => session.setQuota('/a/b', { soft: { count: 5 } }, call),
  getQuota: (session, call) => session.getQuota('/a', call),
  sync: (session, call) => session.sync(call),
  // The outcome of a cancelled wait is always `unknown`: see the tests of durable work.
  saved: 'other',
  reached: async (session, call) => {
    const { stat } = await session.get('/a')
    return session.reached(stat.czxid, call)
  },
  // Ends the session in any case: see below.
  close: 'other',
  // Ends without an error: tested below.
  watch: 'other',
  txn: 'none',
  peek: 'none',
  certain: 'none',
  on: 'none',
  once: 'none',
  off: 'none',
}

const ofTransaction: Table<Transaction> = {
  commit: (transaction, call) => transaction.commit(call),
  check: 'none',
  guard: 'none',
  create: 'none',
  set: 'none',
  delete: 'none',
}

const reason = new Error('enough')
const aborted = { signal: AbortSignal.abort(reason) }

/** Makes each call with an aborted signal, and returns how it was refused. */
async function endings<T>(table: Table<T>, target: T): Promise<Record<string, string>> {
  const found: Record<string, string> = {}
  for (const [name, begin] of entriesOf(table)) {
    const error = (await rejectionOf(begin(target, aborted))) as Partial<CoordinationError>
    const cause = error.cause === reason ? "the signal's reason" : 'another cause'
    found[name] = `${error.code ?? 'none'}, ${error.outcome ?? 'none'}, ${cause}`
  }
  return found
}

/** Returns the result that `endings` should have. */
function refusals<T>(table: Table<T>): Record<string, string> {
  const refusal = "ABORTED, not-applied, the signal's reason"
  return Object.fromEntries(entriesOf(table).map(([name]) => [name, refusal]))
}

function entriesOf<T>(table: Table<T>): (readonly [string, Begin<T>])[] {
  const entries = Object.entries<Begin<T> | string>(table)
  return entries.flatMap(([name, begin]) => (typeof begin === 'function' ? [[name, begin]] : []))
}

/** The peers of an ensemble, leader first, and a session with it. */
interface Place {
  readonly peers: readonly Peer[]
  readonly session: Session
}

async function placeOn(thread: 'worker' | 'inline'): Promise<Place> {
  const options = await ensembleOptions(3, { thread, zookeeper: { port: 0 } })
  const peers = await Promise.all(options.map(openPeer))
  return place(peers)
}

async function place(peers: readonly Peer[]): Promise<Place> {
  await Promise.all(peers.map((peer) => peer.ready({ timeoutMs: 60_000 })))
  const leader = peers.find(({ role }) => role === 'leader')!
  const others = peers.filter((peer) => peer !== leader)
  return { peers: [leader, ...others], session: await leader.session() }
}

const places: Readonly<Record<string, () => Promise<Place>>> = {
  'a peer in a thread': () => placeOn('worker'),
  'an inline peer': () => placeOn('inline'),
  'conclave/testing': async () => {
    const group = await kit.ensemble()
    onTestFinished(() => group.close())
    return place(group.peers)
  },
  'a session over the wire': async () => {
    const { peers } = await placeOn('worker')
    const port = peers[0]!.status().zookeeper!.port!
    const session = await connect(`zk://127.0.0.1:${String(port)}`, { timeoutMs: 10_000 })
    onTestFinished(() => session.close())
    return { peers, session }
  },
}

describe('a signal that is already aborted', () => {
  test.each(Object.keys(places))('%s: calls with an aborted signal do nothing', async (name) => {
    const { peers, session } = await places[name]!()
    const [leader] = peers
    const witness = await leader!.session()
    const reader = await leader!.session({ readOnly: true })
    await session.create('/a', '')
    await session.setQuota('/a', { soft: { count: 9 } })
    const transaction = session.txn().create('/b')
    const state = async (): Promise<unknown> => {
      return [await witness.sync(), leader!.status().epoch, leader!.role, session.state]
    }
    const before = await state()

    for (const peer of peers) expect(await endings(ofPeer, peer)).toEqual(refusals(ofPeer))
    for (const one of [session, reader]) {
      expect(await endings(ofSession, one)).toEqual(refusals(ofSession))
    }
    expect(await endings(ofTransaction, transaction)).toEqual(refusals(ofTransaction))
    expect(await session.watch('/a', { ...aborted, initial: true }).next()).toMatchObject({
      done: true,
    })
    expect(await state()).toEqual(before)

    // The aborted calls did nothing, so the same calls succeed now.
    await transaction.commit()

    // A service that stops often closes its session with the signal that stopped it. If that did nothing, its
    // ephemerals would stay as long as the peer runs.
    await session.create('/lock', '', { mode: 'ephemeral' })
    await session.close(aborted)
    expect(session.state).toBe('closed')
    expect(await witness.exists('/lock', { read: 'linearizable' })).toBe(undefined)
  })

  test('open and connect with an aborted signal do nothing', async () => {
    expect(await endings(ofModule, conclave)).toEqual(refusals(ofModule))
    expect(await endings(ofKit, kit)).toEqual({})
  })
})
