/**
 * An in-memory network with fault injection, for the transports of one process. A pluggable scheduler decides when data
 * is delivered, so that tests can replay a run. The guarantees of `Transport` hold for any task order, since each lane
 * has its own FIFO queue.
 *
 * A transport is addressed by its *place*: its server id, or with discovery its port. The fault methods take places.
 */
import { assert } from '@conclave/core/internal'
import { startImmediate } from '@conclave/runtime'
import {
  MemoryTransport,
  type MemoryTransportOptions,
  type NetworkOfTransports,
  type Route,
} from './memory-transport.ts'
import type { Transport, TransportListener } from '../transport.ts'

/** Connects the transports of one process, and can disturb their links. */
export class MemoryNetwork implements NetworkOfTransports {
  readonly #schedule: NetworkOfTransports['schedule']
  readonly #transports = new Map<number, MemoryTransport>()
  /** Pairs of peers whose links are broken, and pairs that are only silent, until `heal`. */
  readonly #broken = new Set<string>()
  readonly #silent = new Set<string>()
  #nextPort = 1

  /**
   * `schedule` may run tasks in any order, each once, but never inside the call. It may delay each route differently.
   */
  constructor(schedule: NetworkOfTransports['schedule'] = startImmediate) {
    this.#schedule = schedule
  }

  /** Opens the transport of a peer, which must not have one yet. */
  open(options: MemoryTransportOptions, listener: TransportListener): Transport {
    const transport = new MemoryTransport(this, this.#nextPort, options, listener)
    assert(!this.#transports.has(transport.place), 'a peer opens one transport at a time')
    this.#nextPort += 1
    this.#transports.set(transport.place, transport)
    this.attemptLinks()
    return transport
  }

  /** Breaks the link between two peers, drops the data in flight, and prevents a new one. */
  partition(a: number, b: number): void {
    this.#broken.add(pairOf(a, b))
    this.#transports.get(a)?.cut(b, 'the network was partitioned')
    this.#transports.get(b)?.cut(a, 'the network was partitioned')
  }

  /** Delays all data between two peers. Neither side notices. */
  silence(a: number, b: number): void {
    this.#silent.add(pairOf(a, b))
  }

  /** Ends partition and silence: delayed data arrives, and peers without a link make one. */
  heal(a: number, b: number): void {
    this.#broken.delete(pairOf(a, b))
    if (this.#silent.delete(pairOf(a, b))) {
      this.#transports.get(a)?.resume(b)
      this.#transports.get(b)?.resume(a)
    }
    this.attemptLinks()
  }

  /** Ends a peer without notice. Its undelivered data is lost. */
  crash(place: number): void {
    const transport = this.#transports.get(place)
    this.#transports.delete(place)
    transport?.crash()
  }

  schedule(task: () => void, route?: Route): void {
    this.#schedule(task, route)
  }

  isSilent(a: number, b: number): boolean {
    return this.#silent.has(pairOf(a, b))
  }

  isCut(a: number, b: number): boolean {
    return this.#broken.has(pairOf(a, b)) || this.isSilent(a, b)
  }

  at(place: number): MemoryTransport | undefined {
    return this.#transports.get(place)
  }

  forget(transport: MemoryTransport): void {
    if (this.at(transport.place) === transport) this.#transports.delete(transport.place)
  }

  attemptLinks(): void {
    this.#schedule(() => {
      for (const dialler of this.#transports.values()) {
        for (const acceptor of this.#transports.values()) {
          if (acceptor.id < dialler.id && acceptor.id !== 0) this.#attempt(dialler, acceptor)
        }
      }
    })
  }

  #attempt(larger: MemoryTransport, smaller: MemoryTransport): void {
    if (larger.isLinked(smaller.id) || smaller.isLinked(larger.id)) return
    if (this.isCut(larger.place, smaller.place)) return
    if (larger.finds(smaller)) larger.dial(smaller)
    // As over TCP, the smaller id dials if the larger one does not list it.
    else if (smaller.finds(larger)) smaller.dial(larger)
  }
}

function pairOf(a: number, b: number): string {
  return a < b ? `${a} ${b}` : `${b} ${a}`
}
