/**
 * Produces log lines about unreachable voters: one when the connection is lost and one when it is restored, regardless
 * of the number of reconnect attempts.
 */
import type { PeerMember, Status } from 'conclave'
import type { Severity } from './log.ts'

interface LinkStatus extends Pick<Status, 'silentVoters' | 'refusals' | 'refusedPeers'> {
  readonly members: readonly Pick<PeerMember, 'id' | 'host' | 'port'>[]
}

const unreachable =
  'no connection succeeds; start it, or check its address, its log and the network'

export class MissingVoters {
  /** The voters that were silent at the last check. */
  #silent: readonly number[] = []
  readonly #reported = new Set<number>()

  /**
   * Returns the lines to log. A voter must be silent in two consecutive checks, so that brief reconnects are ignored.
   */
  check({ silentVoters, members, refusals, refusedPeers = [] }: LinkStatus): [Severity, string][] {
    const lines: [Severity, string][] = []
    const nameOf = (id: number): string => {
      const { host, port } = members.find((member) => member.id === id) ?? {}
      return `voter ${String(id)}${host === undefined ? '' : ` at ${host}:${String(port)}`}`
    }
    for (const id of silentVoters) {
      if (!this.#silent.includes(id) || this.#reported.has(id)) continue
      this.#reported.add(id)
      // Prefer the reason for a refused connection, which includes advice.
      const refusal = refusals[refusedPeers.indexOf(id)]
      lines.push(['warning', `no link to ${nameOf(id)}: ${refusal ?? unreachable}`])
    }
    for (const id of this.#reported) {
      if (silentVoters.includes(id)) continue
      this.#reported.delete(id)
      // A removed voter also leaves the silent list, but must not be logged as reconnected.
      const isMember = members.some((member) => member.id === id)
      if (isMember) lines.push(['info', `linked to ${nameOf(id)}`])
    }
    this.#silent = silentVoters
    return lines
  }
}
