/**
 * The order in which to try the hosts of a URL. The lanes of an object store share it: after a switchover, a former primary still
 * answers reads, but lacks the objects that the head on the new one names.
 */
import type { PostgresServer } from '../url/postgres-options.ts'

export class PostgresHosts {
  #order: readonly PostgresServer[]

  constructor(servers: readonly PostgresServer[]) {
    this.#order = servers
  }

  /** The first has answered last, or is the next to try. */
  get order(): readonly PostgresServer[] {
    return this.#order
  }

  prefer(server: PostgresServer): void {
    this.#order = [server, ...this.#order.filter((one) => one !== server)]
  }

  demote(server: PostgresServer): void {
    this.#order = [...this.#order.filter((one) => one !== server), server]
  }
}
