/**
 * Checks the options of `reconfigure`, and makes the new list of members from the current one. The leader
 * decides whether the change is possible now.
 */
import {
  CoordinationError,
  flawOf,
  formatMembers,
  InvariantError,
  isBound,
  show,
  type Configuration,
  type Member as ListedMember,
} from '@conclave/core/internal'
import type { Call } from '@conclave/core'
import { badOption, checkCall, refuseUnknownKeys, requireBag } from '@conclave/runtime'
import type { LocalSession } from '../../session/local/local-session.ts'
import { memberOption, type EnsembleMember } from '../../options/member-options.ts'
import { refuseExposure } from '../../options/network-options.ts'
import type { PeerOptions } from '../../options/options.ts'
import type { PeerMember } from './peer.ts'

/**
 * A change of a member. What is left out stays the same, but a voter that becomes an observer loses its
 * weight and group.
 */
export type PeerMemberChange = Pick<EnsembleMember, 'id'> & Partial<EnsembleMember>

/** Options of `peer.reconfigure`: `add`, `change` and `remove`, or `members`. */
export interface ReconfigureOptions extends Call {
  /** New members. Start each peer first, and wait until it is `ready()`. Default: none. */
  readonly add?: readonly EnsembleMember[] | undefined
  /** Changes of existing members. Default: none. */
  readonly change?: readonly PeerMemberChange[] | undefined
  /** The ids of members to remove. Default: none. */
  readonly remove?: readonly number[] | undefined
  /** The complete new list, instead of changes to the current one. Default: none. */
  readonly members?: readonly EnsembleMember[] | undefined
  /**
   * The version of the list that this change replaces, from `status().configurationVersion`. Rejects with
   * `BAD_VERSION` if the ensemble has another one. Default: the current version.
   */
  readonly version?: number | undefined
}

/** The result of `peer.reconfigure`. */
export interface Reconfigured {
  /** The version of the new list. */
  readonly version: number
  /** The members that the ensemble has now. */
  readonly members: readonly PeerMember[]
}

const keys = ['add', 'change', 'remove', 'members', 'version', 'signal', 'timeoutMs']

/** Checks the types of the options, before anything is sent. Throws `BAD_OPTION` or `BAD_ARGUMENT`. */
export function checkReconfigureOptions(given: unknown, peer: PeerOptions): ReconfigureOptions {
  const bag = requireBag(given, 'the argument of reconfigure()')
  refuseUnknownKeys(bag, keys)
  checkCall(bag)
  const options = given as ReconfigureOptions
  if (peer.network === null) {
    throw misuse('this peer is standalone: open it with a list of members in ensemble')
  }
  const { add, change, remove, members, version } = options
  const hasChanges = Boolean(add ?? change ?? remove)
  if (members === undefined ? !hasChanges : hasChanges) {
    throw misuse('pass add, change or remove, or pass members, but not both')
  }
  if (version !== undefined && !(Number.isSafeInteger(version) && version >= 1)) {
    throw badOption('version', version, 'pass status().configurationVersion, or leave it out')
  }
  for (const [key, list] of Object.entries({ add, change, remove, members })) {
    if (list !== undefined && !Array.isArray(list)) throw badOption(key, list, 'expected a list')
  }
  for (const id of remove ?? []) {
    if (!Number.isInteger(id)) throw badOption('remove', id, 'expected the ids of members')
  }
  return options
}

/** Makes the change, and closes the session. Returns the new configuration. */
export async function changeMembers(
  session: LocalSession,
  options: ReconfigureOptions,
  current: () => Configuration | null,
  peer: PeerOptions,
): Promise<Configuration> {
  const { signal, timeoutMs } = options
  const call = { signal, timeoutMs }
  try {
    // After the sync, this peer has the leader's member list, unless another change races with this one.
    await session.perform({ type: 'sync' }, call)
    const before = current()
    if (before === null) throw new InvariantError('Z18: an ensemble has a configuration')
    // Members are bound to directory ids only in an ensemble with discovery.
    if (isBound(before)) {
      throw misuse(
        'with discovery the ensemble chooses its members: start or stop replicas, or change ensemble.voters',
      )
    }
    const members = membersAfter(options, before, peer)
    const version = options.version ?? before.version
    return await session.reconfigure({ type: 'reconfigure', members, version }, call)
  } finally {
    session.close().catch(() => undefined)
  }
}

/** Returns the new list of members. Throws `BAD_ARGUMENT` if the change does not fit the current one. */
function membersAfter(
  { add = [], change = [], remove = [], members }: ReconfigureOptions,
  current: Configuration,
  { network }: PeerOptions,
): readonly ListedMember[] {
  const known = new Map(current.members.map((member) => [member.id, member]))
  const next = new Map(members === undefined ? known : [])
  for (const [index, one] of (members ?? add).entries()) {
    const key = members === undefined ? 'add' : 'members'
    const member = memberOption(one, `${key}[${String(index)}]`)
    if (next.has(member.id)) {
      const hint = members === undefined ? 'pass its new role in change' : 'name each peer once'
      throw misuse(`peer ${String(member.id)} is a member already; ${hint}`)
    }
    next.set(member.id, member)
  }
  for (const [index, one] of change.entries()) {
    const { address, role, weight, group, clientAddress } = expectMember(next, one.id, current)
    const counting = one.role === 'observer' ? {} : { weight, group }
    const before = { ...(address ?? { host: '', port: 0 }), role, clientAddress, ...counting }
    // Accept a wildcard host such as 0.0.0.0 only if it is unchanged. The member may have got it from the peer's own
    // options, or from a ZooKeeper client.
    const keepsHost = one.host === undefined || one.host === address?.host
    const key = `change[${String(index)}]`
    const changed = memberOption({ ...before, ...given(one) }, key, () => keepsHost)
    next.set(changed.id, changed)
  }
  for (const id of remove) {
    expectMember(next, id, current)
    next.delete(id)
  }
  const list = [...next.values()]
  const flaw = flawOf(list)
  if (flaw !== null) throw misuse(flaw)
  if (network !== null) refuseExposure(network, list)
  return list
}

/** Leaves out keys that are `undefined`. */
function given(change: PeerMemberChange): object {
  return Object.fromEntries(Object.entries(change).filter(([, value]) => value !== undefined))
}

function expectMember(
  members: ReadonlyMap<number, ListedMember>,
  id: number,
  current: Configuration,
): ListedMember {
  const member = members.get(id)
  if (member !== undefined) return member
  throw misuse(
    `peer ${show(id)} is not a member; in version ${String(current.version)} the members are ` +
      formatMembers(current.members),
  )
}

function misuse(message: string): CoordinationError {
  return new CoordinationError('BAD_ARGUMENT', `reconfigure(): ${message}`)
}
