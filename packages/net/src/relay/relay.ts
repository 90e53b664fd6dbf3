/**
 * The relay of a peer, which carries direct channels. It broadcasts what its clients publish to the relays of all other
 * replicas, and passes each message to those of its clients that listen. The log, the leader and the core take no part.
 *
 * It has no I/O of its own: streams and the clock are parameters. Until its first client, it dials nobody.
 *
 * Invariant: a client is served only once every reachable replica and this one forward to each other. From then on, it gets
 * each frame on its routes, or a gap.
 */
import type { PeerId } from '@conclave/core/internal'
import { Routes, type CancelTimer, type Clock } from '@conclave/runtime'
import { RelayBudget } from './budget.ts'
import { encodeControl, newId, type MessagesFrame, type RelayGap } from './frames.ts'
import { backoffMs, farewellMs, pingMs } from './limits.ts'
import { Neighbour } from './neighbour.ts'
import { ServedClient, type ClientHost, type Interest } from './served-client.ts'
import type { RelayNetwork, Stream } from '../stream.ts'

export interface RelayOptions {
  readonly clock: Clock
  /** Returns the peer's transport, or `null` for a standalone peer. Only called once the relay is used. */
  readonly network: () => RelayNetwork | null
}

export class Relay {
  /** `published` is what this relay's clients have sent, `received` what other relays have, and `gaps` what it has told listeners. */
  readonly counts = {
    published: { messages: 0, bytes: 0 },
    received: { messages: 0, bytes: 0 },
    gaps: 0,
  }
  readonly budget: RelayBudget
  readonly #options: RelayOptions
  readonly #neighbours = new Map<PeerId, Neighbour>()
  readonly #clients = new Set<ServedClient>()
  readonly #waiting = new Set<ServedClient>()
  readonly #routes = new Routes<Interest>()
  readonly #clientHost: ClientHost
  #boot: number | undefined
  /** The number of frames that were broadcast, and of those that were offered to the clients. */
  #position = 0
  #deliveryCount = 0
  #isMember = false
  #cancelPoll: CancelTimer | undefined
  /** `dismissing`: the clients send their last messages. `left`: the neighbours are told goodbye. */
  #phase: 'open' | 'dismissing' | 'left' | 'closed' = 'open'
  #checkStep: (() => void) | undefined

  constructor(options: RelayOptions) {
    this.#options = options
    this.budget = new RelayBudget(options.clock)
    this.#clientHost = {
      clock: options.clock,
      budget: this.budget,
      onGapSent: () => (this.counts.gaps += 1),
      routes: this.#routes,
      count: (key, onAnswer) => this.#count(key, onAnswer),
      onPublished: (frame) => {
        this.#broadcast(frame.bytes)
        this.#deliver(frame, this.counts.published)
      },
      onLoss: () => {
        this.#broadcast(encodeControl({ type: 'gap', reason: 'disconnected' }))
        this.#onGap('disconnected')
      },
      onChanged: (client) => this.#onClientChanged(client),
    }
  }

  /** The number of replicas that this one exchanges messages with. */
  get connectedCount(): number {
    return [...this.#neighbours.values()].filter(({ isConnected }) => isConnected).length
  }

  /** Serves an app. */
  serve(stream: Stream): void {
    if (this.#phase === 'open') this.#clients.add(new ServedClient(stream, this.#clientHost))
    else stream.destroy()
  }

  /** Takes a connection that the relay of another replica has dialled. */
  accept(peer: PeerId, stream: Stream): void {
    if (this.#isClosed) stream.destroy()
    else this.#neighbourOf(peer).accept(stream)
  }

  /**
   * Delivers the last messages of the clients, and then says goodbye, so that the other replicas see no gap. Returns
   * `undefined` if there is nobody to wait for.
   */
  leave(): Promise<void> | undefined {
    if (this.#phase !== 'open') return undefined
    if (this.#clients.size + this.#neighbours.size > 0) return this.#leave()
    this.#phase = 'left'
    return undefined
  }

  async #leave(): Promise<void> {
    this.#phase = 'dismissing'
    const served = (): ServedClient[] => [...this.#clients].filter((one) => one.state === 'served')
    const neighbours = (): Neighbour[] => [...this.#neighbours.values()]
    for (const client of this.#clients) client.dismiss()
    await this.#until(() => served().length === 0)
    for (const client of served()) client.close()

    if (this.#isClosed) return
    this.#phase = 'left'
    for (const neighbour of neighbours()) neighbour.leave()
    await this.#until(() => !neighbours().some(({ isConnected }) => isConnected))

    // Without a goodbye, a client announces a gap through its next relay.
    const isComplete = neighbours().every(({ hasAll }) => hasAll)
    for (const client of this.#clients) {
      if (isComplete) client.wire.send({ type: 'goodbye' })
      else client.close()
    }
    await this.#until(() => this.#clients.size === 0)
  }

  /** Closes all connections at once. */
  close(): void {
    this.#phase = 'closed'
    this.#cancelPoll?.()
    for (const neighbour of this.#neighbours.values()) neighbour.close()
    for (const client of this.#clients) client.close()
    this.#advance()
  }

  get #isClosed(): boolean {
    return this.#phase === 'closed'
  }

  #broadcast(bytes: Uint8Array): void {
    this.#position += 1
    for (const neighbour of this.#neighbours.values()) neighbour.forward(bytes)
  }

  #deliver(frame: MessagesFrame, counts: { messages: number; bytes: number }): void {
    counts.messages += frame.count
    counts.bytes += frame.bytes.length
    this.#deliveryCount += 1
    for (const { client } of this.#routes.find(frame.key)) {
      if (client.lastDelivery !== this.#deliveryCount) client.wire.forward(frame.bytes)
      client.lastDelivery = this.#deliveryCount
    }
  }

  /** Tells all clients, because the channels of the missing messages are unknown. */
  #onGap(reason: RelayGap): void {
    for (const client of this.#clients) client.tell(reason)
  }

  #countHere(key: string): number {
    return this.#routes.find(key).reduce((sum, { count }) => sum + count, 0)
  }

  #count(key: string, onAnswer: (count: number) => void): void {
    let [sum, missingCount] = [0, this.#neighbours.size + 1]
    const add = (count: number): void => {
      sum += count
      missingCount -= 1
      if (missingCount === 0) onAnswer(Math.min(sum, 0xffff_ffff))
    }
    for (const neighbour of this.#neighbours.values()) neighbour.count(key, add)
    add(this.#countHere(key))
  }

  #onClientChanged(client: ServedClient): void {
    this.#waiting.delete(client)
    if (client.state === 'gone') this.#clients.delete(client)
    if (client.state === 'finished' && this.#phase === 'open') client.wire.send({ type: 'goodbye' })
    if (client.state !== 'waiting') return this.#advance()
    this.#waiting.add(client)
    this.#poll()
  }

  /** Follows the members. A new member dials this one before it publishes or listens, so a poll is soon enough. */
  #poll(): void {
    const roster = this.#options.network()?.roster()
    this.#isMember = roster?.id !== 0
    if (roster !== undefined) {
      for (const peer of roster.peers) this.#neighbourOf(peer).setListed(true)
      for (const [peer, neighbour] of this.#neighbours) {
        neighbour.setListed(roster.peers.includes(peer))
        if (!neighbour.isForgotten) continue
        neighbour.close()
        this.#neighbours.delete(peer)
      }
      this.#cancelPoll?.()
      const delayMs = this.#isMember ? pingMs : backoffMs.first
      this.#cancelPoll = this.#options.clock.after(delayMs, () => this.#poll())
    }
    this.#advance()
  }

  #neighbourOf(peer: PeerId): Neighbour {
    const known = this.#neighbours.get(peer)
    if (known !== undefined) return known
    const { clock, network } = this.#options
    const neighbour: Neighbour = new Neighbour({
      clock,
      budget: this.budget,
      hello: () => ({ boot: (this.#boot ??= newId()), position: this.#position }),
      picks: () => (network()?.roster().id ?? 0) > peer,
      dial: () => network()?.dialRelay(peer) ?? Promise.resolve('vacant'),
      countHere: (key) => this.#countHere(key),
      onMessages: (frame) => this.#deliver(frame, this.counts.received),
      onGap: (reason) => this.#onGap(reason),
      onChanged: () => this.#advance(),
    })
    if (this.#phase === 'left') neighbour.leave()
    this.#neighbours.set(peer, neighbour)
    return neighbour
  }

  /** Does what has waited for the neighbours or the clients. */
  #advance(): void {
    this.#checkStep?.()
    if (this.#waiting.size === 0 || !this.#isMember || this.#phase !== 'open') return
    if ([...this.#neighbours.values()].some(({ isAwaited }) => isAwaited)) return
    for (const client of this.#waiting) client.welcome()
    this.#waiting.clear()
  }

  /** Waits for one step of `leave`, but at most `farewellMs`. */
  #until(isDone: () => boolean): Promise<void> {
    if (this.#isClosed || isDone()) return Promise.resolve()
    return new Promise((resolve) => {
      const end = (): void => {
        cancel()
        this.#checkStep = undefined
        resolve()
      }
      const cancel = this.#options.clock.after(farewellMs, end)
      this.#checkStep = () => (this.#isClosed || isDone() ? end() : undefined)
    })
  }
}
