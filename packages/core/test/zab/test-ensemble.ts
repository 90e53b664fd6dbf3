/**
 * Several peers in one test. Links and disks do only what the test says. By default there are no
 * delays: `settle` makes every move in the order in which it became possible. For random orders there
 * is the simulator.
 */
import { defaultLimits, type Limits } from '../../src/limits.ts'
import type { Effect } from '../../src/step/effects.ts'
import type { Member } from '../../src/ensemble/configuration.ts'
import type { PeerId } from '../../src/ids.ts'
import type { Message } from '../../src/step/messages.ts'
import type { Page } from '../../src/state/page.ts'
import { describeMessage, describeRecord, describeStatus } from './describe.ts'
import { TestNetwork, type Move } from './test-network.ts'
import { TestPeer, type PeerListener } from './test-peer.ts'
import { configurationWord, type WordMachineOptions, type WordReplica } from './word-machine.ts'

/** Observes a running ensemble, and throws if a rule is broken. */
export interface Witness {
  onSend?(from: TestPeer, to: PeerId, message: Message): void
  onDisconnect?(peer: TestPeer, other: PeerId, reason: string): void
  onAppend?(peer: TestPeer, effect: Extract<Effect, { type: 'append-log' }>): void
  onApply?(peer: TestPeer, page: Page): void
  onReplaced?(peer: TestPeer, replica: WordReplica): void
  onLead?(peer: TestPeer, epoch: number): void
  onFail?(peer: TestPeer, detail: string): void
  onStepped?(peer: TestPeer): void
}

export interface EnsembleOptions {
  readonly limits?: Partial<Limits>
  readonly machine?: WordMachineOptions
  readonly observers?: readonly PeerId[]
  /** By id. Default: 1. */
  readonly weights?: Readonly<Record<PeerId, number>>
  /**
   * Number of peers that found the ensemble. Each of the others lists them and itself. Default:
   * all.
   */
  readonly founders?: number
  readonly witness?: Witness
}

/** Time between two ticks. */
const tickMs = 25

export class TestEnsemble implements PeerListener {
  readonly peers = new Map<PeerId, TestPeer>()
  readonly network: TestNetwork
  /** A readable record of all messages, appends, applied pages and changes of role, in order. */
  readonly trace: string[] = []
  nowMs = 0
  readonly #witness: Witness
  readonly #statuses = new Map<PeerId, string>()

  constructor(size: number, options: EnsembleOptions = {}) {
    const { limits = {}, machine = {}, observers = [], witness = {}, founders = size } = options
    this.#witness = witness
    this.network = new TestNetwork({
      onLinkUp: (peer, other) => this.peer(peer).zab.onLinkUp(other),
      onLinkDown: (peer, other) => this.peer(peer).zab.onLinkDown(other, 'broken'),
      onMessage: (peer, from, message) => this.peer(peer).zab.onMessage(from, message),
    })
    const ids = Array.from({ length: size }, (_, index) => index + 1)
    const all: Member[] = ids.map((id) => ({
      id,
      role: observers.includes(id) ? 'observer' : 'voter',
      ...(options.weights?.[id] !== undefined && { weight: options.weights[id] }),
    }))
    for (const id of ids) {
      const members = all.filter((one) => one.id <= founders || one.id === id)
      const setup = { members, limits: { ...defaultLimits, ...limits }, machine }
      this.peers.set(id, new TestPeer(id, setup, this))
    }
  }

  get ids(): PeerId[] {
    return [...this.peers.keys()]
  }

  peer(id: PeerId): TestPeer {
    const peer = this.peers.get(id)
    if (peer === undefined) throw new Error(`no peer ${String(id)}`)
    return peer
  }

  /** Starts these peers, or all, from their disks. */
  start(...ids: PeerId[]): this {
    for (const id of ids.length === 0 ? this.ids : ids) this.peer(id).start(this.nowMs)
    this.connect()
    return this
  }

  /** Links every pair of running peers, unless the link between them is cut. */
  connect(): void {
    for (const a of this.peers.values()) {
      for (const b of this.peers.values()) {
        if (a.id < b.id && a.up && b.up) this.network.connect(a.id, b.id)
      }
    }
  }

  /** Breaks the link. Both peers notice, and it may come up again. */
  breakLink(a: PeerId, b: PeerId): this {
    this.network.breakLink(a, b)
    return this
  }

  /** Breaks the link and prevents a new one. */
  cut(a: PeerId, b: PeerId): this {
    this.network.breakLink(a, b)
    this.settle()
    return this.silence(a, b)
  }

  /** Stops all messages between two peers. Neither of them notices a broken link. */
  silence(a: PeerId, b: PeerId): this {
    this.network.hold(a, b)
    this.network.hold(b, a)
    return this
  }

  heal(): this {
    this.network.releaseAll()
    this.connect()
    return this
  }

  /** Stops peers. Their memory is lost, and so is every append that the disk has not confirmed. */
  crash(...ids: PeerId[]): this {
    for (const id of ids) this.#stop(this.peer(id), 0)
    return this
  }

  #stop(peer: TestPeer, keptRecords: number): void {
    peer.crash(keptRecords)
    this.network.crash(peer.id, this.ids)
  }

  /** Stops a peer. Its disk keeps the first `keptRecords` of the unconfirmed records. */
  crashKeeping(keptRecords: number, id: PeerId): this {
    this.#stop(this.peer(id), keptRecords)
    return this
  }

  /** Runs these actions on a peer, in one step. */
  step(peer: TestPeer, ...acts: readonly (() => void)[]): void {
    peer.step(this.nowMs, ...acts)
  }

  /** Has the leader write words into the log. */
  propose(...words: string[]): this {
    const leader = this.leader()
    this.step(leader, () => leader.machine.propose(...words))
    return this.settle()
  }

  /** Has the leader propose a configuration with these members. */
  configure(voters: readonly PeerId[], observers: readonly PeerId[] = []): TestPeer {
    const leader = this.leader()
    const { configuration } = leader.state
    const members: Member[] = [
      ...voters.map((id) => ({ id, role: 'voter' as const })),
      ...observers.map((id) => ({ id, role: 'observer' as const })),
    ]
    const next = {
      ensembleId: configuration?.ensembleId ?? 0,
      version: (configuration?.version ?? 0) + 1,
      members,
    }
    this.step(leader, () => leader.machine.propose(configurationWord(next)))
    return leader
  }

  close(id: PeerId): this {
    const peer = this.peer(id)
    this.step(peer, () => peer.zab.close())
    return this
  }

  /** Returns the established leader with the highest epoch. */
  leader(): TestPeer {
    const leading = [...this.peers.values()].filter(
      ({ up, zab }) => up && zab.status.ready && zab.role === 'leader',
    )
    const leader = leading.sort((a, b) => a.status.epoch - b.status.epoch).at(-1)
    if (leader === undefined) throw new Error(`nobody leads:\n${this.describe()}`)
    return leader
  }

  /** Returns all peers except the leader. */
  followers(): TestPeer[] {
    const leader = this.leader()
    return [...this.peers.values()].filter((peer) => peer !== leader)
  }

  describe(): string {
    return [...this.peers.values()]
      .map((peer) => `${String(peer.id)} ${peer.up ? JSON.stringify(peer.status) : 'down'}`)
      .join('\n')
  }

  /** Returns all moves that are possible without time passing. */
  moves(): Move[] {
    const moves = this.network.moves()
    for (const peer of this.peers.values()) peer.addMoves(moves)
    return moves
  }

  /**
   * Makes moves in the order in which they became possible, until none is left or `done` returns
   * true.
   */
  settle(done: () => boolean = () => false): this {
    for (let count = 0; !done(); count += 1) {
      if (count > 100_000) throw new Error('the ensemble does not settle')
      let next: Move | undefined
      for (const move of this.moves()) {
        if (next === undefined || move.order < next.order) next = move
      }
      if (next === undefined) break
      this.peer(next.peer).step(this.nowMs, next.act)
    }
    return this
  }

  /**
   * Lets time pass in ticks, and links peers again, until `done` returns true or the time is over.
   */
  run(ms: number, done: () => boolean = () => false): this {
    const end = this.nowMs + ms
    this.settle()
    while (this.nowMs < end && !done()) {
      this.nowMs += tickMs
      this.connect()
      for (const peer of this.peers.values()) this.step(peer)
      this.settle()
    }
    return this
  }

  /** Runs until every running peer is ready. Throws if that takes too long. */
  ready(withinMs = 5_000): this {
    const waiting = (): boolean =>
      [...this.peers.values()].some(({ up, zab }) => up && !zab.status.ready)
    this.run(withinMs, () => !waiting())
    if (waiting()) throw new Error(`not ready:\n${this.describe()}`)
    return this
  }

  /** Has a slow disk confirm its oldest append, or the `count` oldest ones. */
  sync(id: PeerId, count = 1): this {
    const peer = this.peer(id)
    for (let done = 0; done < count; done += 1) {
      const move = peer.nextSync()
      if (move === undefined) throw new Error(`the disk of peer ${String(id)} owes nothing`)
      this.step(peer, move.act)
    }
    return this
  }

  /** Reduces the store of a peer to a snapshot of its applied pages and the log after it. */
  checkpointAndPurge(id: PeerId): this {
    this.peer(id).checkpointAndPurge()
    return this
  }

  /** Returns the lines of the trace with messages of these types. */
  sent(...types: Message['type'][]): string[] {
    const wanted = new RegExp(`^\\d+->\\d+ (${types.join('|')})( |$)`)
    return this.trace.filter((line) => wanted.test(line))
  }

  nextOrder(): number {
    return this.network.nextOrder()
  }

  onSend(from: TestPeer, to: PeerId, messages: readonly Message[]): void {
    for (const message of messages) {
      this.#witness.onSend?.(from, to, message)
      const fate = this.network.send(from.id, to, message)
      const suffix = fate === 'sent' ? '' : ` (${fate})`
      this.#note(`${String(from.id)}->${String(to)} ${describeMessage(message)}${suffix}`)
    }
  }

  onDisconnect(peer: TestPeer, other: PeerId, reason: string): void {
    this.#note(`${String(peer.id)} breaks with ${String(other)}: ${reason}`)
    this.#witness.onDisconnect?.(peer, other, reason)
    this.network.breakLink(peer.id, other, peer.id)
  }

  onAppend(peer: TestPeer, effect: Extract<Effect, { type: 'append-log' }>): void {
    this.#note(`${String(peer.id)} appends ${effect.records.map(describeRecord).join(', ')}`)
    this.#witness.onAppend?.(peer, effect)
  }

  onApply(peer: TestPeer, page: Page): void {
    this.#note(`${String(peer.id)} applies ${describeRecord({ type: 'page', page })}`)
    this.#witness.onApply?.(peer, page)
  }

  onReplaced(peer: TestPeer, replica: WordReplica): void {
    this.#witness.onReplaced?.(peer, replica)
  }

  onLead(peer: TestPeer, epoch: number): void {
    this.#witness.onLead?.(peer, epoch)
  }

  onFail(peer: TestPeer, detail: string): void {
    this.#note(`${String(peer.id)} fails: ${detail}`)
    this.#witness.onFail?.(peer, detail)
    this.#stop(peer, 0)
  }

  onClosed(peer: TestPeer): void {
    this.#note(`${String(peer.id)} has closed`)
    this.#stop(peer, 0)
  }

  onStepped(peer: TestPeer): void {
    this.#witness.onStepped?.(peer)
    const status = describeStatus(peer.status)
    if (this.#statuses.get(peer.id) === status) return
    this.#statuses.set(peer.id, status)
    this.#note(`${String(peer.id)} ${status}`)
  }

  #note(line: string): void {
    this.trace.push(line)
  }
}
