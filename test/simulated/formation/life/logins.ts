/**
 * Who can use the shared storage. A bucket checks the key of each request. A database checks the password only for a new
 * connection, and a connection stays open while it is used.
 */
import type { Bucket, Outage } from '../archive/bucket.ts'
import type { Pod } from '../recovery/service.ts'
import type { World } from '../world.ts'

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
  /** For each process: the password that it has started with, and the last use of its connection. */
  readonly #logins = new WeakMap<object, { readonly password: number; usedMs: number }>()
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
    for (const { inside } of this.#world.running) this.#loginOf(inside.started)
    this.#password += 1
    if (!this.#isDatabase) this.#oldestOpen = this.#password
  }

  breakConnections(): void {
    this.#brokenMs = this.#world.nowMs
    this.#oldestOpen = this.#password
  }

  hasPassword(pod: Pod): boolean {
    return this.#loginOf(pod.replica.inside.started).password === this.#password
  }

  /** Returns true if a replica that has done its best can use the storage now. */
  isUpFor(pod: Pod): boolean {
    const { password } = this.#loginOf(pod.replica.inside.started)
    return this.outage === undefined && !this.blocked.has(pod) && password >= this.#oldestOpen
  }

  #request(pod: Pod): Outage | undefined {
    const { nowMs } = this.#world
    if (this.outage !== undefined) return this.outage
    if (this.blocked.has(pod)) return this.blocked.get(pod)
    if (!this.#world.running.includes(pod.replica)) return undefined
    const login = this.#loginOf(pod.replica.inside.started)
    const isOpen = this.#isDatabase && login.usedMs > Math.max(nowMs - idleMs, this.#brokenMs)
    if (!isOpen && login.password !== this.#password) return 'refuses'
    login.usedMs = nowMs
    return undefined
  }

  #loginOf(process: object): { readonly password: number; usedMs: number } {
    const login = this.#logins.get(process) ?? { password: this.#password, usedMs: -Infinity }
    this.#logins.set(process, login)
    return login
  }
}
