/** Validates the options of `handOver`, and that the chosen successor can take over the leadership. */
import { CoordinationError, maxPeerId, type PeerId } from '@conclave/core/internal'
import type { Call } from '@conclave/core'
import { integerOption, requireBag } from '@conclave/runtime'
import type { Status } from './peer.ts'

/** Options of `peer.handOver`. */
export interface HandOverOptions extends Call {
  /** The id of the voter that will lead. Default: the others elect one. */
  readonly to?: number | undefined
}

/** Separates the successor from the options that all calls have. Throws `BAD_OPTION`. */
export function splitHandOver(given: unknown): { readonly to: PeerId | undefined; call: object } {
  const { to, ...call } = given === undefined ? {} : requireBag(given, 'the last argument')
  if (to === undefined) return { to, call }
  return {
    to: integerOption(to, 'to', { min: 1, max: maxPeerId, what: 'the id of a voter' }),
    call,
  }
}

/** Throws `BAD_ARGUMENT` if there is no other voter, or if `to` is not a voter that is synced with this leader. */
export function checkSuccessor(
  to: PeerId | undefined,
  { id, members }: Status,
  synced: readonly PeerId[],
): void {
  const fault = faultOf(to, { id, members }, synced)
  if (fault !== undefined) throw new CoordinationError('BAD_ARGUMENT', `handOver(): ${fault}`)
}

function faultOf(
  to: PeerId | undefined,
  { id, members }: Pick<Status, 'id' | 'members'>,
  synced: readonly PeerId[],
): string | undefined {
  const voters = members.filter(({ role }) => role === 'voter').map((member) => member.id)
  if (!voters.some((voter) => voter !== id)) {
    return 'there is no other voter that could lead; add one first'
  }
  if (to === undefined) return undefined
  const peer = `peer ${String(to)}`
  if (to === id) return `${peer} leads already; name another voter`
  if (!voters.includes(to)) {
    const what = members.some((member) => member.id === to) ? 'an observer' : 'not a member'
    return `${peer} is ${what}; name one of the voters ${voters.join(', ')}`
  }
  if (synced.includes(to)) return undefined
  return `${peer} is not synced with the leader; start it, and wait until it is ready`
}
