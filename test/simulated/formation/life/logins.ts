/**
 * Who can use the shared storage. A bucket checks the key of each request. A database checks the password only for a new
 * connection, and a connection stays open while it is used.
 */
import type { Bucket, Outage } from '../archive/bucket.ts'
import type { Pod } from '../recovery/service.ts'
import type { Replica, World } from '../world.ts'

/** After this time without a request, a peer closes its connection to a database. */
const idleMs = 15_000

export class Logins {
  /** While the server is down: how its requests fail. */
  outage: Outage | undefined
  /** The pods that a firewall keeps from the server, or whose right to write is revoked. */
  readonly blocked = new Map<Pod, Outage>()
  readonly #world: World
  readonly #isDatabase: boolean
  #password = 0
  /** The password that each replica was given. It keeps that when it reopens for a recovery. */
  readonly #passwords = new WeakMap<Replica, number>()
  /** For each run of a peer: the last use of its connection. */
  readonly #usedMs = new WeakMap<object, number>()
  #brokenMs = -Infinity
  /** The lowest password that has not met a restart of the server since it was changed. */
  #oldestOpen = 0

  constructor(world: World, bucket: Bucket) {
    this.#world = world
    this.#isDatabase = bucket.database !== undefined
    bucket.outageOf = (pod) => this.#request(pod)
  }

  changePassword(): void {
    this.#world.note('the password changes')
    for (const replica of this.#world.running) this.#passwordOf(replica)
    this.#password += 1
    if (!this.#isDatabase) this.#oldestOpen = this.#password
  }

  breakConnections(): void {
    this.#brokenMs = this.#world.nowMs
    this.#oldestOpen = this.#password
  }

  hasPassword(pod: Pod): boolean {
    return this.#passwordOf(pod.replica) === this.#password
  }

  givePassword(pod: Pod): void {
    this.#passwords.set(pod.replica, this.#password)
  }

  /** Returns true if a replica that has done its best can use the storage now. */
  isUpFor(pod: Pod): boolean {
    const password = this.#passwordOf(pod.replica)
    return this.outage === undefined && !this.blocked.has(pod) && password >= this.#oldestOpen
  }

  #request(pod: Pod): Outage | undefined {
    const { nowMs } = this.#world
    if (this.outage !== undefined) return this.outage
    if (this.blocked.has(pod)) return this.blocked.get(pod)
    if (!this.#world.running.includes(pod.replica)) return undefined
    const { started } = pod.replica.inside
    const usedMs = this.#usedMs.get(started) ?? -Infinity
    const isOpen = this.#isDatabase && usedMs > Math.max(nowMs - idleMs, this.#brokenMs)
    if (!isOpen && !this.hasPassword(pod)) return 'refuses'
    this.#usedMs.set(started, nowMs)
    return undefined
  }

  #passwordOf(replica: Replica): number {
    const password = this.#passwords.get(replica) ?? this.#password
    this.#passwords.set(replica, password)
    return password
  }
}
