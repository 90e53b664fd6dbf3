/**
 * Reports voters without a link to this peer: once when the link is missing, and once when it is there again,
 * however often the peers try to connect.
 */
import type { Member, Status } from 'conclave'
import type { Severity } from './log.ts'

interface LinkStatus extends Pick<Status, 'silentVoters' | 'refusals'> {
  readonly members: readonly Pick<Member, 'id' | 'host' | 'port'>[]
}

const unreachable =
  'no connection succeeds; start it, or check its address, its log and the network'

export class MissingVoters {
  /** The voters that were silent at the last check. */
  #silent: readonly number[] = []
  readonly #reported = new Set<number>()

  /** Returns what to log. A voter is missing if it is silent at two checks in a row: links may be made anew. */
  check({ silentVoters, members, refusals }: LinkStatus): [Severity, string][] {
    const lines: [Severity, string][] = []
    const nameOf = (id: number): string => {
      const { host, port } = members.find((member) => member.id === id) ?? {}
      return `voter ${String(id)}${host === undefined ? '' : ` at ${host}:${String(port)}`}`
    }
    for (const id of silentVoters) {
      if (!this.#silent.includes(id) || this.#reported.has(id)) continue
      this.#reported.add(id)
      // A refusal names the peer so, and says what to do.
      const refusal = refusals.find((reason) => reason.includes(`peer ${String(id)} (`))
      lines.push(['warning', `no link to ${nameOf(id)}: ${refusal ?? unreachable}`])
    }
    for (const id of this.#reported) {
      if (silentVoters.includes(id)) continue
      this.#reported.delete(id)
      // A voter that was removed from the ensemble is not missing either, but has no link.
      const isMember = members.some((member) => member.id === id)
      if (isMember) lines.push(['info', `linked to ${nameOf(id)}`])
    }
    this.#silent = silentVoters
    return lines
  }
}
